"""The console in a browser, on a demo of three nodes under load."""

import os
import re
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest
from playwright.sync_api import expect, sync_playwright
from servers import BINARY, PATIENCE_SECONDS, Server, eventually

HOSTILE = "<img src=x onerror=alert(1)>"
QUIET = ["--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"]
# What each page shows once it has its data.
PAGES = {
    "Overview": "Commits",
    "Nodes and shards": "zone c",
    "Statements": "SELECT v FROM kv WHERE k = $1",
    "Activity": "By statement",
    "Connections": "sharddb",
    "Jobs and backups": "No backup has been made yet.",
    "Tables": "hash (k)",
    "Advice": "No backup has succeeded",
    "Settings": "shard_max_bytes",
    "SQL": "Ctrl+Enter",
}

expect.set_options(timeout=PATIENCE_SECONDS * 1000 / 3)


class Demo(Server):
    def __init__(self, banner):
        [self.console] = re.findall(r"Console: (\S+)", banner)
        self.processes = {int(port): int(pid) for port, pid in re.findall(r":(\d+)/postgres +\(process (\d+)", banner)}
        self.port = next(iter(self.processes))


@pytest.fixture(scope="module")
def demo(tmp_path_factory):
    log = tmp_path_factory.mktemp("demo") / "log"
    with log.open("w") as out, subprocess.Popen([BINARY, "demo", "--load"], stdout=out) as process:
        try:
            eventually("all replicas", lambda: "Every shard has" in log.read_text() or process.poll() is not None)
            demo = Demo(log.read_text())
            demo.sql(f'CREATE TABLE "{HOSTILE}" (id int PRIMARY KEY, n int) WITH (shards = 2); CREATE ROLE guest LOGIN')
            demo.sql(f'INSERT INTO "{HOSTILE}" VALUES (1, 0)')
            eventually("load", lambda: demo.value("SELECT count(*) > 1 FROM sharddb.load_history WHERE cardinality(shard_ids) > 5"))
            yield demo
        finally:
            process.terminate()
            print(log.read_text())


@pytest.fixture(scope="module")
def browser():
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=shutil.which("chromium"), args=QUIET)


@pytest.fixture
def page(browser, demo):
    """Fails if a script throws, the content policy has to step in, or a request leaves the node."""
    page, faults = browser.new_page(viewport={"width": 1360, "height": 820}), []
    page.set_default_timeout(PATIENCE_SECONDS * 1000 / 3)
    page.on("pageerror", lambda error: faults.append(error))
    page.on("console", lambda message: faults.extend(re.findall(".*Content Security Policy.*", message.text)))
    page.on("request", lambda request: faults.extend([request.url] * (not request.url.startswith((demo.console, "data:")))))
    page.goto(demo.console)
    yield page
    page.close()
    assert faults == []


def log_in(page, role="postgres"):
    page.get_by_label("Role").fill(role)
    page.keyboard.press("Enter")


def visit(page, title, text):
    page.get_by_role("link", name=title).press("Enter")
    expect(page.get_by_role("heading", level=1)).to_have_text(title)
    expect(page.locator("main")).to_contain_text(text)
    assert page.locator("main img").count() == 0


def picture(page, name):
    if folder := os.environ.get("SHARDDB_SCREENSHOTS"):
        page.screenshot(path=Path(folder, f"{name.lower().replace(' ', '-')}.png"))


def run(page, statements):
    visit(page, "SQL", PAGES["SQL"])
    page.get_by_role("textbox").fill(statements)
    page.keyboard.press("Control+Enter")


@pytest.mark.parametrize(("theme", "width"), [("light", 1360), pytest.param("dark", 390, marks=pytest.mark.slow)])
def test_every_page_by_keyboard(page, theme, width):
    page.emulate_media(color_scheme=theme)
    page.set_viewport_size({"width": width, "height": 820})
    picture(page, f"{theme} login")
    log_in(page)
    expect(page.get_by_role("status")).to_contain_text(re.compile("healthy.* 3 nodes"))
    assert page.get_by_role("link").all_inner_texts() == list(PAGES)
    for title, text in PAGES.items():
        visit(page, title, text)
        expect(page.get_by_role("alert")).to_have_count(0)
        picture(page, f"{theme} {title}")
        assert page.evaluate("document.documentElement.scrollWidth") <= width, title
    expect(page.locator("html")).to_have_attribute("data-theme", theme)
    page.get_by_role("button", name="Theme").press("Enter")
    expect(page.locator("html")).not_to_have_attribute("data-theme", theme)


def test_each_node_has_its_lines(page, demo):
    log_in(page)
    for title in ["Processor", "Memory", "Disk space", "Compaction backlog"]:
        expect(page.get_by_role("img", name=title)).to_contain_text(re.compile("Node 1.*Node 2.*Node 3"))
    used = "0 < ALL (node_cpu_ms || node_memory_bytes || node_disk_room_bytes)"
    assert demo.value(f"SELECT bool_or(cardinality(node_ids) = 3 AND {used}) FROM sharddb.load_history")


def test_names_and_statements_stay_text(page):
    log_in(page)
    for title in ["Tables", "Statements", "Nodes and shards"]:
        visit(page, title, HOSTILE)
    expect(page.locator(".chart")).to_contain_text(HOSTILE[:20])
    run(page, f"SELECT '{HOSTILE}' AS \"{HOSTILE}\"; SELECT \"{HOSTILE}\"")
    for role in ["cell", "columnheader", "alert"]:
        expect(page.get_by_role(role)).to_contain_text(HOSTILE)
    assert page.locator("main img").count() == 0
    picture(page, "hostile")


def test_a_plan_shows_its_fragments(page, demo):
    demo.sql("SELECT line, sum(quantity) FROM order_items WHERE quantity > 1 GROUP BY line")
    log_in(page)
    visit(page, "Statements", "sum(quantity)")
    page.get_by_role("row").filter(has_text="sum(quantity)").get_by_role("button").click()
    page.get_by_label("$1").fill("1")
    page.get_by_role("button", name="Run and measure").click()
    fragments = page.locator("dialog tbody tr")
    expect(fragments).to_have_count(3)
    assert sum(int(text.replace(",", "")) for text in fragments.locator("td:nth-child(3)").all_inner_texts()) == 4000
    picture(page, "plan")


def test_only_a_privileged_role_cancels_a_blocked_statement(page, demo):
    update = f'UPDATE "{HOSTILE}" SET n = n + 1'
    with demo.connect() as waiter, ThreadPoolExecutor() as pool, demo.connect() as holder:
        holder.execute(f"BEGIN; {update}")
        cancel = page.get_by_role("button", name=f"Cancel the statement of {waiter.info.backend_pid}", exact=True).first
        blocked = pool.submit(waiter.execute, update)

        log_in(page, "nobody")
        expect(page.get_by_role("alert")).to_contain_text("does not exist")
        log_in(page, "guest")
        visit(page, "Connections", "<insufficient privilege>")
        expect(page.locator("main")).not_to_contain_text("UPDATE")
        cancel.click()
        expect(page.get_by_role("alert")).to_contain_text("superuser")
        visit(page, "Tables", "no table that you may read")
        run(page, "TABLE orders")
        expect(page.get_by_role("alert")).to_contain_text("permission denied for table orders")
        assert not blocked.done()

        page.get_by_role("button", name="Log out").click()
        log_in(page)
        visit(page, "Connections", f"waits for {holder.info.backend_pid}")
        picture(page, "blocked")
        visit(page, "Activity", "Lock: transactionid")
        expect(page.locator("main")).to_contain_text(f'UPDATE "{HOSTILE}" SET n = n + ?')
        expect(page.get_by_role("img", name="By role").locator(".bars .point").first).to_be_attached()
        assert page.locator("main img").count() == 0
        picture(page, "waits")
        visit(page, "Connections", f"waits for {holder.info.backend_pid}")
        cancel.click()
        assert isinstance(blocked.exception(PATIENCE_SECONDS), psycopg.errors.QueryCanceled)


def test_a_backup_and_a_killed_node_are_shown(page, demo, tmp_path):
    log_in(page)
    demo.sql(f"BACKUP TO '{tmp_path}'")
    visit(page, "Jobs and backups", str(tmp_path))
    visit(page, "Overview", PAGES["Overview"])
    picture(page, "overview")
    visit(page, "Nodes and shards", "zone c")
    page.emulate_media(color_scheme="dark")
    port, process = demo.processes.popitem()
    node = demo.value(f"SELECT node_id FROM sharddb.nodes WHERE sql_address = '127.0.0.1:{port}'")
    os.kill(process, signal.SIGKILL)
    expect(page.get_by_role("status")).to_contain_text(f"Node {node} is down; all data is still available")
    expect(page.get_by_role("article").filter(has_text=f"Node {node}")).to_contain_text("down")
    picture(page, "killed")
    visit(page, "Advice", f"DECOMMISSION NODE {node}")
    expect(page.locator("main")).not_to_contain_text(PAGES["Advice"])
    picture(page, "advice")
