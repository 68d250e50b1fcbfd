import pytest
from servers import Node


@pytest.fixture
def start(tmp_path):
    """Starts nodes with further arguments. They end with the test."""
    nodes: list[Node] = []

    def started(*arguments, join=None, auth="auto"):
        nodes.append(Node(tmp_path / f"node{len(nodes)}", join, [str(each) for each in arguments], auth))
        return nodes[-1]

    yield started
    for node in nodes:
        node.kill()
        print(node.log.read_text()[-2000:])
