"""The actors that disturb the cluster: one fault at a time, and beside it splits, merges, moves and drains.

No fault takes away more than the cluster promises to survive: a disk is lost or damaged only while all replicas are in place.
"""

import os
import shutil
import time

from actor import Actor, Run, Session
from nodes import Member
from tables import IDS, TABLES

# How often each kind is in a deck, which is shuffled and played to its end.
FAULTS = {"kill": 3, "pause": 3, "partition": 3, "restart": 1, "kill-all": 1, "lose-disk": 1, "damage": 1, "leap": 2}
CLOCK_MEMORY_SECONDS = 4
# An order is refused if its shard or node is gone, has a job, or does not allow it at the moment.
ORDER_REFUSALS = ("42704", "55006", "55000")


def node_id(session: Session, member: Member) -> int:
    address = f"127.0.0.1:{member.port}"
    return int(
        session.sql(f"SELECT coalesce(max(node_id), 0) FROM sharddb.nodes WHERE sql_address = '{address}'")[0][0]
    )


class Nemesis(Actor):
    """Each step ends with its fault undone."""

    rest_seconds = 2

    def __init__(self, run: Run) -> None:
        super().__init__(run, "nemesis")
        self.cluster = run.cluster
        self.deck: list[str] = []

    def step(self) -> None:
        if not (kinds := self.soak.faults):
            return
        if not self.deck:
            self.deck = [kind for kind in kinds for _ in range(FAULTS[kind])]
            self.dice.shuffle(self.deck)
        victim, kind = self.victim(), self.deck.pop()
        self.soak.faults_begun += 1
        self.soak.record(self.name, f"FAULT {kind} {victim.folder.name}")
        getattr(self, kind.replace("-", "_"))(victim)
        self.soak.record(self.name, f"FAULT {kind} is over")
        self.soak.count("faults", kind)
        self.soak.until("a start of all nodes", lambda: all(member.is_ready() for member in self.cluster.members))

    def victim(self) -> Member:
        """Mostly a leader on whose locks an open transaction relies, if there is one."""
        addresses = {f"127.0.0.1:{member.port}": member for member in self.cluster.members}
        leaders = []
        if (tables := self.soak.contested()) and self.chance(0.8):
            query = (
                "SELECT sql_address FROM sharddb.ranges JOIN sharddb.nodes ON node_id = leader WHERE table_name = '{}'"
            )
            leaders = [address for (address,) in self.session.sql(query.format(self.dice.choice(tables)))]
        return addresses[self.dice.choice(sorted(set(leaders) & set(addresses)) or list(addresses))]

    def last(self) -> None:
        """Mostly longer than an election takes."""
        time.sleep(self.dice.uniform(1, 5))

    def kill(self, victim: Member) -> None:
        victim.kill()
        self.last()
        victim.start()

    def kill_all(self, _: Member) -> None:
        for member in self.cluster.members:
            member.kill()
        for member in self.cluster.members:
            member.start()

    def restart(self, victim: Member) -> None:
        victim.stop()
        victim.start()

    def pause(self, victim: Member) -> None:
        victim.pause()
        self.last()
        victim.resume()

    def leap(self, victim: Member) -> None:
        victim.set_clock(self.dice.choice([-1, 1]) * self.dice.choice([2, 600, 2 * 86400]))
        self.last()
        victim.set_clock(0)
        # The cluster remembers a clock for some seconds, and two wrong ones are a majority.
        time.sleep(CLOCK_MEMORY_SECONDS)

    def partition(self, victim: Member) -> None:
        others = [member.index for member in self.cluster.members if member is not victim]
        outward = [(victim.index, other) for other in self.dice.choice([others, others, self.dice.sample(others, 1)])]
        inward = [(other, own) for own, other in outward]
        links = self.dice.choice([outward + inward, outward + inward, outward, inward])
        self.soak.record(self.name, f"FAULT cuts {[(sender + 1, receiver + 1) for sender, receiver in links]}")
        self.cluster.network.cut(links)
        self.last()
        self.cluster.network.heal()

    def await_health(self, why: str) -> None:
        self.soak.until(f"a healthy cluster {why}", self.cluster.is_healthy)

    def lose_disk(self, victim: Member) -> None:
        self.await_health("before a disk is lost")
        old = self.soak.until("the node's number", lambda: node_id(self.session, victim))
        victim.kill()
        shutil.rmtree(victim.folder)
        others = ",".join(member.rpc for member in self.cluster.members if member is not victim)
        if "--join" in victim.arguments:
            del victim.arguments[(at := victim.arguments.index("--join")) : at + 2]
        victim.arguments += ["--join", others]
        victim.start()
        self.soak.until("the start of a node with an empty disk", victim.is_ready)
        self.soak.until("the end of the lost node", lambda: self.decommission(old))
        self.await_health("after a disk was lost")

    def decommission(self, node: int) -> bool:
        [(state,)] = self.session.sql(f"SELECT state FROM sharddb.nodes WHERE node_id = {node}") or [("gone",)]
        if state not in ("gone", "decommissioning"):
            self.session.sql(f"ALTER SYSTEM DECOMMISSION NODE {node}", ORDER_REFUSALS)
        return bool(state == "gone")

    def damage(self, victim: Member) -> None:
        """Flips a byte in the engine's largest file, and waits until the cluster has got rid of that file."""
        self.await_health("before a file is damaged")
        victim.stop()
        file = max(victim.folder.glob("data/*.sst"), key=lambda path: path.stat().st_size)
        self.cluster.is_damaged = True
        with file.open("r+b") as damaged:
            position = self.dice.randrange(file.stat().st_size // 2)
            damaged.seek(position)
            byte = damaged.read(1)[0]
            damaged.seek(position)
            damaged.write(bytes([byte ^ 0xFF]))
            damaged.flush()
            victim.start()
            self.soak.until("the repair of a damaged volume", lambda: os.fstat(damaged.fileno()).st_nlink == 0)
        self.await_health("after a repair")
        self.cluster.is_damaged = False


class Placer(Actor):
    """Gives orders about random shards and nodes, without waiting for their jobs."""

    rest_seconds = 2

    def step(self) -> None:
        shards = self.session.sql("SELECT shard_id, replicas FROM sharddb.shards ORDER BY 1")
        nodes = [
            node for (node,) in self.session.sql("SELECT node_id FROM sharddb.nodes WHERE state <> 'gone' ORDER BY 1")
        ]
        shard, replicas = self.dice.choice(shards)
        spare = [node for node in nodes if node not in replicas]
        # More shards would only cost processor time.
        may_split = len(shards) < 20
        kind = self.pick({"split": may_split, "split at": may_split, "merge": 2, "move": 3 * bool(spare), "drain": 1})
        if kind == "drain":
            self.drain(self.dice.choice(nodes))
        elif kind == "split at":
            # A table that is hash-sharded at the moment is refused.
            text = f"ALTER TABLE {self.dice.choice(list(TABLES))} SPLIT AT VALUES ({self.dice.randrange(IDS)})"
            self.session.sql("SET lock_timeout = '1s'")
            self.session.sql(text, ["42809", *ORDER_REFUSALS])
        elif kind == "move":
            nodes_named = f"FROM NODE {self.dice.choice(replicas)} TO NODE {self.dice.choice(spare)}"
            self.session.sql(f"ALTER SYSTEM MOVE SHARD {shard} {nodes_named}", ORDER_REFUSALS)
        else:
            self.session.sql(f"ALTER SYSTEM {kind.upper()} SHARD {shard}", ORDER_REFUSALS)

    def drain(self, node: int) -> None:
        try:
            self.session.sql(f"ALTER SYSTEM DRAIN NODE {node}", ORDER_REFUSALS)
            self.soak.ending.wait(2)
        finally:
            self.soak.until("the end of a drain", self.activate)

    def activate(self) -> bool:
        drained = self.session.sql("SELECT node_id FROM sharddb.nodes WHERE state = 'draining'")
        for (node,) in drained:
            self.session.sql(f"ALTER SYSTEM ACTIVATE NODE {node}", ORDER_REFUSALS)
        return not drained
