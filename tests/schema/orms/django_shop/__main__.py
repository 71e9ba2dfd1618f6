"""Fills the tables, and migrates them while clients place orders. It prints the notices of the migration."""

import os

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection, transaction
from django.db.models import Sum
from load import load
from psycopg.conninfo import conninfo_to_dict

ROWS = 10_000

options = conninfo_to_dict(os.environ["DATABASE_URL"])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname"), "OPTIONS": options}
settings.configure(INSTALLED_APPS=["django_shop"], DATABASES={"default": database})
django.setup()

from django_shop.models import Customer, Order  # noqa: E402


def place_order(client: int, turn: int) -> None:
    with transaction.atomic():
        customer = Customer.objects.get(pk=client + 1)
        order = Order.objects.create(customer=customer, amount=turn + 2)
        customer.spent += order.amount
        customer.save()
    with transaction.atomic():
        Order.objects.create(customer=Customer.objects.create(spent=1), amount=1)


call_command("migrate", "shop", "0001")
with connection.cursor() as cursor:
    cursor.execute(f"INSERT INTO shop_customer (spent) SELECT 1 FROM generate_series(1, {ROWS})")
    cursor.execute("INSERT INTO shop_order (customer_id, amount) SELECT id, 1 FROM shop_customer")
connection.connection.add_notice_handler(lambda notice: print(notice.message_primary, notice.message_detail))
with load(2, place_order) as turns:
    call_command("migrate")
assert (Customer.objects.count(), Order.objects.count()) == (ROWS + sum(turns), ROWS + 2 * sum(turns))
assert Customer.objects.aggregate(total=Sum("spent")) == Order.objects.aggregate(total=Sum("amount"))
