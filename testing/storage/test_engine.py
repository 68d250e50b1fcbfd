from pathlib import Path

from servers import cluster

STARTS = [
    ("--compaction universal --compression none", "kCompactionStyleUniversal", "kNoCompression"),
    ("--compression lz4hc --compaction-rate-mb 5", "kCompactionStyleLevel", "kLZ4HCCompression"),
    ("", "kCompactionStyleLevel", "kLZ4Compression"),
]


def test_settings_reach_the_engine_and_may_change_at_any_start():
    with cluster(1) as (node,):
        usual, engine = node.arguments, Path(node.arguments[3], "data")
        node.sql("CREATE TABLE t (n int)")
        for count, (flags, compaction, compression) in enumerate(STARTS, 1):
            node.sql("INSERT INTO t SELECT generate_series(1, 1000)")
            node.process.terminate()
            assert node.process.wait() == 0
            node.arguments = usual + flags.split()
            node.start()
            assert node.value("SELECT count(*) FROM t") == count * 1000
            options = max(engine.glob("OPTIONS-*")).read_text().split()
            assert options.count(f"compaction_style={compaction}") == options.count(f"compression={compression}") == 3
            assert ("rate_limiter: 0x" in (engine / "LOG").read_text()) == ("rate" in flags)
