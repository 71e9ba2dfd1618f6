from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("shop", "0003_big_ids")]
    # Django drops this default again. So the old version can only insert rows because the column may be NULL.
    # Writers must not overtake that change, so a later build in the same migration would keep them waiting.
    operations = [migrations.AddField("order", "priority", models.IntegerField(default=3, null=True))]
