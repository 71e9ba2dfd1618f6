import sqlalchemy as sa
from alembic import op

revision, down_revision = "initial", None


def upgrade() -> None:
    op.create_table("shop_customer", sa.Column("id", sa.Integer, primary_key=True), sa.Column("spent", sa.Integer))
    op.create_table("shop_order", sa.Column("id", sa.Integer, primary_key=True), sa.Column("customer_id", sa.Integer),
                    sa.Column("amount", sa.Integer))
