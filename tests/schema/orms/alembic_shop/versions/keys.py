import sqlalchemy as sa
from alembic import op

revision, down_revision = "keys", "initial"


def upgrade() -> None:
    op.add_column("shop_order", sa.Column("state", sa.Text, nullable=False, server_default="new"))
    op.add_column("shop_order", sa.Column("token", sa.Uuid, nullable=False, server_default=sa.func.gen_random_uuid()))
    op.create_index("by_customer", "shop_order", ["customer_id"])
    op.create_foreign_key("placed_by", "shop_order", "shop_customer", ["customer_id"], ["id"])
    op.alter_column("shop_order", "id", type_=sa.BigInteger)
