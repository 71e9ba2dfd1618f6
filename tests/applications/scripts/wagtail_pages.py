"""Wagtail: an editor logs in to the admin pages, and publishes, finds, changes and deletes a page."""

import django
from django.apps import apps
from django.contrib.auth import get_user_model
from django.test import Client

django.setup()
pages = apps.get_model("home", "HomePage").objects
get_user_model().objects.create_superuser("ann", "ann@example.com", "pencil")
browser = Client()


def submit(path: str, form: dict[str, str]) -> None:
    """A form that is accepted redirects."""
    answer = browser.post(path, form)
    assert answer.status_code == 302, (path, answer.status_code)


def shows(path: str, text: str) -> bool:
    answer = browser.get(path)
    assert answer.status_code == 200, (path, answer.status_code)
    return text in answer.content.decode()


submit("/admin/login/", {"username": "ann", "password": "pencil"})
home = pages.get()
submit(f"/admin/pages/add/home/homepage/{home.id}/", {"title": "Opening hours", "slug": "hours", "action-publish": "1"})
page = pages.get(slug="hours")
assert shows("/admin/", "Opening hours")
assert shows(f"/admin/pages/{home.id}/", "Opening hours")
assert shows("/search/?query=hours", "Opening hours")
submit(f"/admin/pages/{page.id}/edit/", {"title": "Closing times", "slug": "hours", "action-publish": "1"})
assert shows("/hours/", "Closing times")
assert shows("/admin/pages/search/?q=clos", "Closing times")
assert not shows("/search/?query=opening", "Closing times")
assert page.revisions.count() == 2
submit(f"/admin/pages/{page.id}/delete/", {})
assert browser.get("/hours/").status_code == 404
print("checked")
