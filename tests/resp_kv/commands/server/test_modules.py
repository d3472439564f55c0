def test_only_json_is_listed(rig):
    assert [module[1] for module in rig.run("MODULE", "LIST")] == [b"ReJSON"]


def test_none_can_be_loaded(rig):
    for line in ("MODULE LOAD x.so", "MODULE LOADEX x.so", "MODULE UNLOAD x"):
        assert str(rig.run(*line.split())).endswith("Redis modules cannot run here")
