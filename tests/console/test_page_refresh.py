"""A refresh leaves the reader alone, and a page that does not refresh says so."""

import pytest
from browsing import browser, visit  # noqa: F401
from playwright.sync_api import expect

# ruff: noqa: F811


def await_refresh(page):
    shown = page.locator("time")
    expect(shown).not_to_have_text(shown.inner_text())


@pytest.mark.long
def test_the_focus_and_a_typed_time_outlast_a_refresh(node, visit):
    page = visit(node)
    until = page.get_by_label("until")
    until.fill("2020-02-03T04:05:06")
    for focused in (until, page.get_by_role("button", name="Show"), page.get_by_role("link", name="Earlier")):
        focused.focus()
        await_refresh(page)
        expect(focused).to_be_focused()
        expect(until).to_have_value("2020-02-03T04:05:06")
    expect(page.locator(".controls")).to_have_count(1)


@pytest.mark.long
def test_a_page_says_why_it_does_not_refresh(node, visit):
    page = visit(node, "/sessions")
    held = page.get_by_role("status")
    page.get_by_role("heading", level=1).select_text()
    expect(held).to_have_text("Not refreshing: text is selected")
    page.evaluate("getSelection().removeAllRanges()")
    page.get_by_role("button", name="Pause").click()
    expect(held).to_have_text("Not refreshing: you have pressed Pause")
    page.get_by_role("button", name="Resume").click()
    expect(held).to_be_hidden()
    await_refresh(page)
    page.goto("/history?until=2020-02-03T04:05")
    expect(held).to_have_text("Not refreshing: this time is over")
