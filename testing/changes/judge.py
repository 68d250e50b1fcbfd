"""Decides whether a server's outcomes are ones that PostgreSQL could have had.

Where a step differs, the script is played again on PostgreSQL with the rows in other physical orders and with other plans. The
step is accepted if one replay has exactly the server's outcome. Some orders cannot be imposed, such as
those of a join. So a step is also accepted, and counted apart, if PostgreSQL's own outcome varies among the
replays and the server agrees with them in every fact in which they agree with each other.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator
from dataclasses import dataclass, replace
from enum import Enum
from itertools import count, islice, permutations, zip_longest
from random import Random

import psycopg
from connection import SUCCESS
from markup import render
from model import CAUGHT, Case
from orders import JOINS, SCANS, Order, random_order
from player import Outcome, Player

# Of four rows, the two whose order matters come in each order far more often than this needs.
REPLAYS_MAX = 64
# An exact match is sought for this long before agreement in the common facts will do.
REPLAYS_MIN = 16
OBJECT_IN_USE = "55006"
# What a statement is refused for if a table, a column or the predicate of an index no longer has the name that it uses.
OF_RENAMED = {"42P01", "42703", "42P10"}
# What PostgreSQL finds in a statement's text before it runs it.
OF_TEXT = {*OF_RENAMED, "0A000", "428C9"}


class Agreement(Enum):
    SAME = "the same"
    OTHER_ORDER = "the same as PostgreSQL with its rows in another order"
    COMMON_FACTS = "the same in all that does not depend on the order"


@dataclass(frozen=True)
class Difference:
    # 0 for the definitions and the rows.
    step: int
    what: str
    expected: Outcome | None = None
    got: Outcome | None = None
    message: str = ""

    @property
    def names_cause(self) -> bool:
        """Whether `what` quotes the server, so that the kind of the step is not needed to tell differences apart."""
        return self.what.endswith(")")


def is_same(expected: Outcome, got: Outcome) -> bool:
    return expected == got and got.leaked <= expected.leaked


def leads_to_same_state(expected: Outcome, got: Outcome) -> bool:
    return expected.state == got.state and expected.sqlstate == got.sqlstate


def facts(outcome: Outcome) -> dict[tuple[str, ...], Hashable]:
    """Parts of an outcome, of which some may be the same in any order although the whole is not. A key begins with what it is about."""
    found: dict[tuple[str, ...], Hashable] = {("tag",): tuple(answer.tag for answer in outcome.answers)}
    tables: dict[str, list[list[str]]] = defaultdict(list)
    for row in outcome.state.rows:
        name, _, values = row.partition("(")
        tables[name].append(re.findall(r'("[^"]*"|[^,]*)[,)]', values))
    groups = {("rows", name): rows for name, rows in tables.items()}
    groups |= {("RETURNING", str(number)): [list(map(str, row)) for row in answer.rows] for number, answer in enumerate(outcome.answers)}
    for key, rows in groups.items():
        found[key] = str(sorted(rows))
        found[*key, "count"] = len(rows)
        found |= {(*key, str(number)): tuple(sorted(column)) for number, column in enumerate(zip(*rows, strict=True))}
    found |= {("RETURNING", "order"): tuple(answer.rows for answer in outcome.answers)}
    found |= {("sequences", sequence.split()[0]): sequence for sequence in outcome.state.sequences}
    entries = [[*entry.split(" sees ")[0].split(" | "), ""] for entry in outcome.log]
    places: dict[str, list[int]] = defaultdict(list)
    of_row: dict[str, list[str]] = defaultdict(list)
    for place, (event, row, *_) in enumerate(entries):
        places[event].append(place)
        of_row[f"{event.split()[0][-2:]} {row}"].append(event)
    found["log", "older entries"] = outcome.state.log_length - len(entries)
    for event, own in places.items():
        found["log", event, "count"] = len(own)
        found["log", event, "rows"] = str(sorted(entries[place] for place in own))
        found["log", event, "seen"] = str(sorted(outcome.log[place] for place in own))
    found |= {("order of the log", row): tuple(events) for row, events in of_row.items()}
    found |= {("order of the log", a, b): True for a, b in permutations(places, 2) if places[a][-1] < places[b][0]}
    return found


def caught(outcome: Outcome) -> tuple[str, ...]:
    return tuple(sorted(entry.removeprefix(CAUGHT) for entry in outcome.log if entry.startswith(CAUGHT)))


def has_met(sqlstate: str, outcome: Outcome) -> bool:
    return sqlstate in (outcome.sqlstate, *caught(outcome))


def has_two_faults(expected: Outcome, got: Outcome, is_renamed: bool) -> bool:
    """Whether both have refused a statement, each for another fault in its text, and nothing else differs."""
    left, right = ([*caught(outcome), outcome.sqlstate] for outcome in (expected, got))
    if len(left) != len(right) or expected.state != got.state or expected.answers[:-1] != got.answers[:-1]:
        return False
    pairs = map(set, zip(left, right, strict=True))
    return left != right and all(len(pair) == 1 or pair <= OF_TEXT or (is_renamed and SUCCESS not in pair and pair & OF_RENAMED) for pair in pairs)


def disagreement(seen: list[Outcome], got: Outcome) -> str:
    """What is wrong with the outcome, given those of PostgreSQL. More of those can only excuse more."""
    if got.leaked - frozenset().union(*(outcome.leaked for outcome in seen)):
        return "a hidden value is shown"
    alike = [outcome for outcome in seen if outcome.sqlstate == got.sqlstate]
    if not alike:
        is_vague = got.sqlstate[:2] in ("0A", "42", "XX") and got.sqlstate != "42501"
        message = re.sub(r'"[^"]*"|\d+', "_", got.error.split("\n")[0])[:90]
        return f"{got.sqlstate} ({message})" if is_vague else f"{got.sqlstate} where PostgreSQL has {seen[0].sqlstate}"
    if caught(got) not in map(caught, alike) and len(set(map(caught, alike))) == 1:
        states = next(pair for pair in zip_longest(caught(got), caught(alike[0]), fillvalue=SUCCESS) if pair[0] != pair[1])
        return f"{states[0]} where PostgreSQL has {states[1]}"
    own, (first, *others) = facts(got), [facts(outcome) for outcome in dict.fromkeys(alike)]
    wrong = set()
    for key in own.keys() | first.keys():
        # That two events do not interleave says nothing if they may.
        is_demanded = key in first or key[0] != "order of the log"
        if is_demanded and own.get(key) != first.get(key) and all(other.get(key) == first.get(key) for other in others):
            wrong.add(key[0])
    for about in ("rows", "tag", "RETURNING", "sequences", "log", "order of the log"):
        if about in wrong:
            return f"other {about}"
    common = Counter(alike[0].state.rows)
    for outcome in alike:
        common &= Counter(outcome.state.rows)
    if common - Counter(got.state.rows):
        return "other rows"
    return "" if len(set(seen)) > 1 else "other order of the log"


def orders_for(before: Outcome, got: Outcome) -> Iterator[Order]:
    """First those that the server has probably had."""
    random = Random(0)
    log = "\n".join(got.log)
    scanned = before.state.scanned + got.state.scanned
    logged = sorted((row for row in scanned if row[row.index("(") :] in log), key=lambda row: log.index(row[row.index("(") :]))
    guides = list(dict.fromkeys([scanned, (*logged, *scanned), got.state.scanned + before.state.scanned]))
    yield Order(scanned, disabled=SCANS[1], has_generic_plans=True)
    yield from (Order(guide, disabled=scans) for guide in guides for scans in reversed(SCANS))
    yield from (Order(scanned, disabled=SCANS[0] + joins) for joins in JOINS[:3])
    yield Order(disabled=SCANS[1])
    yield Order(rest="reversed")
    for number in count(1):
        yield random_order(random) if number % 3 else replace(random_order(random), guide=random.choice(guides), rest="key")


class Judge:
    """Judges the plays of one case."""

    def __init__(self, postgresql: Player, case: Case, replays: int = REPLAYS_MAX) -> None:
        self.postgresql, self.case, self.replays = postgresql, case, replays
        self.expected = postgresql.play(case)
        self.verdicts: dict[Hashable, Agreement | Difference] = {}

    def verdict(self, got: list[Outcome]) -> Agreement | Difference:
        key = tuple((outcome, outcome.leaked) for outcome in got)
        if key not in self.verdicts:
            self.verdicts[key] = self.decide(got)
        return self.verdicts[key]

    def decide(self, got: list[Outcome]) -> Agreement | Difference:
        expected, agreement = self.expected, Agreement.SAME
        orders: dict[int, Order] = {}
        if expected[0] != got[0]:
            return Difference(0, "other rows", expected[0], got[0])
        for number in range(1, len(got)):
            if is_same(expected[number], got[number]):
                continue
            if has_two_faults(expected[number], got[number], any(step.kind == "RENAME" for step in self.case.steps[: number - 1])):
                continue
            # Rows that were laid out in this transaction are its own, whose foreign keys PostgreSQL checks at any update.
            if orders and has_met(OBJECT_IN_USE, expected[number]) and not has_met(OBJECT_IN_USE, got[number]):
                break
            seen, follows = [expected[number]], (orders, expected)
            for tried, (candidate, replay) in enumerate(self.replays_of(number, orders, got), 1):
                if len(replay) > number:
                    seen.append(replay[number])
                    is_exact = is_same(seen[-1], got[number])
                    if leads_to_same_state(seen[-1], got[number]) and (is_exact or len(replay) == len(got)):
                        follows = candidate, replay
                    if is_exact:
                        agreement = Agreement.OTHER_ORDER if agreement is Agreement.SAME else agreement
                        break
                if tried >= REPLAYS_MIN and tried % 4 == 0 and not disagreement(seen, got[number]):
                    agreement = Agreement.COMMON_FACTS
                    break
            else:
                if what := disagreement(seen, got[number]):
                    return Difference(number, what, seen[0], got[number])
                agreement = Agreement.COMMON_FACTS
            orders, expected = follows
            # The rest of the script can be compared only from the same state.
            if len(expected) < len(got) or not leads_to_same_state(expected[number], got[number]):
                break
        return agreement

    def replays_of(self, number: int, orders: dict[int, Order], got: list[Outcome]) -> Iterator[tuple[dict[int, Order], list[Outcome]]]:
        """Each replay ends early if its state departs from the server's, and has the step only if it has reached it in that state."""
        steps = self.case.steps
        changing = [place for place, step in enumerate(steps, 1) if step.writes or step.kind in ("CALL", "DECLARE") or place == number]
        has_past = any(step.kind == "BEGIN" for step in steps[:number]) and changing[0] < number
        step = steps[number - 1]
        # Insisting is harmless only if the step fires no deferred event: one of an earlier step would be lost.
        may_insist = has_past and step.is_independent and step.kind != "COMMIT"
        is_in_transaction = any(step.kind == "BEGIN" for step in steps[:number]) or len(step.statements) > 1 or step.kind == "DO"
        for tried, order in enumerate(islice(orders_for(got[number - 1], got[number]), self.replays)):
            order = replace(order, clusters=is_in_transaction and tried % 2 == 1)
            candidate = {place: kept for place, kept in orders.items() if place < number} | {number: order}
            if may_insist and tried % 3 == 1:
                candidate[number] = replace(order, insists=True, clusters=False)
            elif has_past and (tried % 3 == 2 or not step.is_independent):
                # Deferred events and cursors keep the order that the rows had in earlier steps.
                for place in changing:
                    if place < number:
                        earlier = islice(orders_for(got[place - 1], got[number]), tried, None)
                        candidate[place] = replace(next(earlier), seed=order.seed and order.seed + place, clusters=order.clusters)
            last = number if candidate[number].insists else len(steps)

            def goes_on(place: int, outcome: Outcome, last: int = last) -> bool:
                return place > number or (place < last and leads_to_same_state(outcome, got[place]))

            try:
                yield candidate, self.postgresql.play(self.case, orders=candidate, goes_on=goes_on)
            except psycopg.OperationalError:
                # A replay can only excuse a difference, so one less hides none.
                print(f"-- PostgreSQL has crashed in a replay of: {render(' '.join(steps[self.postgresql.reached - 1].statements))}")
                self.postgresql.await_recovery()
