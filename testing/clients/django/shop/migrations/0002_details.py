"""Changes of a schema that has rows already."""

from django.db import migrations, models


def add_sample(apps, editor):
    apps.get_model("shop", "Product").objects.create(title="Sample")


def remove_sample(apps, editor):
    apps.get_model("shop", "Product").objects.filter(name="Sample").delete()


class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [
        migrations.RunPython(add_sample, migrations.RunPython.noop),
        migrations.RenameField("product", "title", "name"),
        migrations.AlterField("product", "name", models.CharField(max_length=80, unique=True)),
        migrations.AlterField("product", "price", models.DecimalField(decimal_places=2, default=0, max_digits=8)),
        migrations.AlterField("product", "price", models.DecimalField(decimal_places=2, max_digits=8)),
        migrations.AddField("product", "details", models.JSONField(blank=True, default=dict)),
        migrations.AlterField("order", "state", models.CharField(choices=[("open", "Open"), ("sent", "Sent")], db_comment="How far it has got", default="open", max_length=8)),
        migrations.AddIndex("product", models.Index(models.OrderBy(models.F("price"), descending=True), name="dearest")),
        migrations.AddIndex("product", models.Index(condition=models.Q(("price__lt", 5)), fields=["name"], name="cheap")),
        migrations.AddConstraint("product", models.CheckConstraint(condition=models.Q(("price__gte", 0)), name="price_not_negative")),
        migrations.RunPython(remove_sample, migrations.RunPython.noop),
    ]
