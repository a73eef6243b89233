"""Takes one picture in Chromium, in the folder and network namespace of a script of pictures.py."""

import re
import subprocess
import sys
from pathlib import Path

from playwright.sync_api import expect

from tests.shoal.web.browser import address_in, button, headline, opened
from tests.tools.samples.pictures import FOLDER

REPORT_WIDTH, MARGIN = 1000, 12
TRAFFIC_MS = 8000
"""How long packets fill the timeline, before the fault and during it."""


def live_page() -> None:
    with opened(address_in(Path("up.txt").read_text())) as page:
        page.set_viewport_size({"width": 1400, "height": 720})
        page.get_by_role("button", name=re.compile(r"^app\b")).first.click()
        page.wait_for_timeout(TRAFFIC_MS)
        subprocess.run(
            ["shoal", "chaos", "partition", "node-3", "--plane", "data", "--plane", "cable", "--for", "1m"],
            check=True,
        )
        expect(headline(page)).to_contain_text("node-3")
        page.wait_for_timeout(TRAFFIC_MS)
        page.screenshot(path=FOLDER / "page.png", full_page=True)


def plots() -> None:
    with opened(address_in(Path("up.txt").read_text())) as page:
        button(page, "eu ↔ asia").click()
        button(page, "Measure calls").click()
        page.wait_for_timeout(TRAFFIC_MS)
        subprocess.run(["shoal", "chaos", "partition", "asia", "--for", "10s"], check=True)
        page.wait_for_timeout(3 * TRAFFIC_MS)
        page.get_by_role("region", name="Plots").screenshot(path=FOLDER / "plots.png")


def report() -> None:
    with opened(Path("run.html").resolve().as_uri()) as page:
        page.set_viewport_size({"width": REPORT_WIDTH, "height": 2000})
        expect(page.get_by_text("confirmed writes were lost").first).to_be_visible()
        # The texts above this chart vary in length, so a fixed height would cut through a line.
        roles = page.get_by_role("group", name="Roles and states").bounding_box()
        shown = {"x": 0, "y": 0, "width": REPORT_WIDTH, "height": roles["y"] + roles["height"] + MARGIN}
        page.screenshot(path=FOLDER / "report.png", clip=shown)


def regions() -> None:
    with opened(Path("run.html").resolve().as_uri()) as page:
        page.set_viewport_size({"width": REPORT_WIDTH, "height": 2000})
        page.get_by_role("group", name="Writes").first.screenshot(path=FOLDER / "regions.png")


def finding() -> None:
    with opened(Path("try.html").resolve().as_uri()) as page:
        page.set_viewport_size({"width": REPORT_WIDTH, "height": 3000})
        shown = page.locator("details.evidence").filter(has_text="when the reply is lost").first
        box = shown.bounding_box()
        retry = shown.get_by_role("listitem").filter(has_text="EVAL").nth(1).bounding_box()
        left, top = box["x"] - MARGIN, box["y"] - 4
        height = retry["y"] + retry["height"] + 6 - top  # with the arrow's head, but not the next label
        clip = {"x": left, "y": top, "width": box["width"] + 2 * MARGIN, "height": height}
        page.screenshot(path=FOLDER / "finding.png", clip=clip)


if __name__ == "__main__":
    {"page": live_page, "plots": plots, "report": report, "regions": regions, "finding": finding}[
        sys.argv[1]
    ]()
