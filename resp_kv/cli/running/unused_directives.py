"""What `status` and `doctor` say about directives without effect."""

from collections.abc import Mapping

from resp_kv.cli.asking import sentence_in


def advice_about_directives(told: Mapping[str, Mapping[str, str]]) -> list[str]:
    """Return each sentence of the nodes once, with those that have said it. `told` is {address: INFO}."""
    places: dict[str, list[str]] = {}
    for address, info in told.items():
        for sentence in filter(None, sentence_in(info, "config_warnings").split("; ")):
            places.setdefault(sentence, []).append(address)
    return [f"check the configuration of {', '.join(where)}: {sentence}"
            for sentence, where in places.items()]
