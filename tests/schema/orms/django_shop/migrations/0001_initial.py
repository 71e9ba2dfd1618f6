from django.db import migrations, models


class Migration(migrations.Migration):
    operations = [
        migrations.CreateModel("Customer", [("id", models.AutoField(primary_key=True)), ("spent", models.IntegerField())]),
        migrations.CreateModel("Order", [
            ("id", models.AutoField(primary_key=True)),
            ("customer", models.ForeignKey("shop.Customer", models.CASCADE)),
            ("amount", models.IntegerField()),
        ]),
    ]
