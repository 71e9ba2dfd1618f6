from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("shop", "0002_fields")]
    operations = [migrations.AlterField("customer", "id", models.BigAutoField(primary_key=True))]
