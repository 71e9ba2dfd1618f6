from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [
        migrations.AddField("order", "state", models.TextField(db_default="new")),
        migrations.AddField("order", "payer", models.ForeignKey("shop.Customer", models.SET_NULL, null=True, related_name="+")),
        migrations.AddIndex("order", models.Index(fields=["amount"], name="by_amount")),
        migrations.AddConstraint("order", models.CheckConstraint(condition=models.Q(amount__gt=0), name="positive")),
        migrations.AddConstraint("order", models.UniqueConstraint(fields=["customer", "amount"], name="once")),
    ]
