"""A page in a real Chromium, which must make no error and no request to another origin."""

import contextlib
import re
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Locator, Page, expect, sync_playwright

from tests.node.images.terminal import Terminal
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S

EVIL = "<img src=x onerror=alert(1)>"
TABS_MAX = 150


@contextlib.contextmanager
def opened(address: str, **options: Any) -> Iterator[Page]:
    """Playwright holds the event loop of this thread, so it ends with each test."""
    chromium = need_command("chromium", "chromium")
    expect.set_options(timeout=1000 * TIMEOUT_S)
    errors: list[str] = []
    asked: list[str] = []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium)
        page = browser.new_page(viewport={"width": 1280, "height": 1100}, **options)
        page.on("pageerror", lambda error: errors.append(str(error.stack)))
        page.on("console", lambda said: errors.append(said.text) if said.type == "error" else None)
        page.on("request", lambda request: asked.append(request.url))
        page.on("websocket", lambda socket: asked.append(socket.url))
        page.goto(address)
        assert errors == []
        yield page
        browser.close()
    assert errors == []
    assert {urlsplit(url).netloc for url in asked} == {urlsplit(address).netloc}


def address_in(text: str) -> str:
    (address,) = re.findall(r"http://127\.0\.0\.1:\d+/\?token=\S+", text)
    return str(address)


@contextlib.contextmanager
def served(sh: Terminal, arguments: str) -> Iterator[str]:
    """The address of `shoal web ARGUMENTS`."""
    with sh.start(f"exec shoal web {arguments}") as process:
        try:
            yield address_in(next(line for line in process.stdout or () if "playing it" not in line))
        finally:
            process.terminate()


def headline(page: Page) -> Locator:
    return page.get_by_role("status", name="Status")


def host(page: Page, name: str) -> Locator:
    return page.get_by_role("group", name=name, exact=True)


def details(page: Page) -> Locator:
    return page.get_by_role("region", name="Details")


def button(page: Page, name: str) -> Locator:
    return page.get_by_role("button", name=name, exact=True)


def answer(page: Page) -> Locator:
    return page.get_by_role("status", name="Answer")


def run(page: Page, name: str) -> None:
    """Press a button, and wait for its command. The drawing can show a fault before all nodes have it."""
    button(page, name).click()
    expect(answer(page)).not_to_have_text("One moment ...")


def cut_and_heal(text: str) -> None:
    """Cut node-3 off and heal it, on the page whose address is in the text."""
    with opened(address_in(text)) as page:
        host(page, "node-3").get_by_role("button").first.click()
        page.get_by_label("Duration").select_option("300 s")
        run(page, "Cut")
        expect(headline(page)).to_contain_text("node-3 is cut off")
        run(page, "Heal")
        expect(host(page, "node-3")).to_contain_text("alive")


def tab_to(target: Locator, key: str = "Enter") -> None:
    """Press Tab until it has the focus, and then a key."""
    for _ in range(TABS_MAX):
        if target.evaluate("one => one === document.activeElement"):
            target.page.keyboard.press(key)
            return
        target.page.keyboard.press("Tab")
    pytest.fail(f"Tab does not reach {target}")


def assert_accessible(page: Page) -> None:
    for scheme in ("dark", "light"):
        page.emulate_media(color_scheme=scheme)
        found = Axe().run(page)
        assert not found.violations_count, found.generate_report()


def plot(page: Page, title: str) -> None:
    page.get_by_label("Link, port or pair").select_option(label=title)


def period_rows(page: Page, name: str = "Periods") -> list[dict[str, str]]:
    """A table below the plots, by the heads of its columns."""
    heads, *rows = page.get_by_role("table", name=name).evaluate(
        "table => [...table.rows].map((row) => [...row.cells].map((cell) => cell.innerText))"
    )
    return [dict(zip(heads, row, strict=True)) for row in rows]
