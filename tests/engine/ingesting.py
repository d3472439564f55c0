"""Tables for an engine to ingest."""

from engine.tables.writer import streaming_writer


def incoming(engine, pairs, hlc, cleared_sequence=0):
    """Return the opened and synced Table of these pairs, which has come in pieces."""
    file = engine.receive_table()
    writer = streaming_writer(file.write, engine.options, cleared_sequence)
    for key in sorted(pairs):
        writer.append(key, pairs[key], hlc=hlc)
    writer.finish()
    table = file.open()
    file.sync()
    return table


def ingest(engine, pairs, hlc):
    ingestion = engine.ingest([incoming(engine, pairs, hlc)])
    engine.sync()
    engine.run_steps()
    assert ingestion.is_durable
