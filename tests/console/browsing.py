"""Fixtures for the tests of the console: Chromium, as a desktop and as a phone."""

import os
import shutil

import pytest
from playwright.sync_api import expect, sync_playwright

DESKTOP = {"viewport": {"width": 1280, "height": 800}}
PHONE = {"viewport": {"width": 375, "height": 740}, "is_mobile": True, "has_touch": True, "color_scheme": "dark"}
PAGES = ["Nodes", "History", "Tables", "Ranges", "Hot ranges", "Sessions", "Statements", "Jobs", "Streams", "Placement"]

# A page refreshes every three seconds, and the machine may be busy.
expect.set_options(timeout=60_000)


@pytest.fixture(scope="module")
def browser():
    chromium = os.environ.get("CHROMIUM") or shutil.which("chromium")
    assert chromium, "chromium is not on the PATH: run `cargo xtask setup`, or set CHROMIUM"
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=chromium)


@pytest.fixture
def visit(browser):
    """Opens a page of a node in a new browser profile. No page may have a script error or load from another place."""
    contexts, problems = [], []

    def visit(node, path="/", device=DESKTOP):
        origin = f"{'https' if node.certs else 'http'}://{node.http_addr}"
        contexts.append(browser.new_context(base_url=origin, ignore_https_errors=True, **device))
        page = contexts[-1].new_page()
        page.on("pageerror", lambda error: problems.append(error.message))
        page.on("console", lambda message: "Content Security Policy" in message.text and problems.append(message.text))
        page.on("request", lambda request: request.url.startswith(origin) or problems.append(request.url))
        page.goto(path)
        return page

    yield visit
    for context in contexts:
        context.close()
    assert problems == []


def three_nodes(cluster, **more):
    """A new cluster."""
    return cluster(3, localities=["zone=a", "zone=b", "zone=c"], **more).nodes


def go(page, title):
    """Follows a link of the menu."""
    page.get_by_role("navigation").get_by_role("link", name=title, exact=True).click()
    expect(page.get_by_role("heading", level=1)).to_have_text(title)


def row(page, text):
    return page.locator("tbody tr").filter(has_text=text)


def cell(row, title):
    return row.locator(f'td[data-title="{title}"]')


def log_in(page, user, password):
    page.get_by_label("Role").fill(user)
    page.get_by_label("Password").fill(password)
    with page.expect_navigation():
        page.get_by_role("button", name="Log in").click()
