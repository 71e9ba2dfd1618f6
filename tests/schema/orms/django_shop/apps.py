from django.apps import AppConfig


class Shop(AppConfig):
    name = "django_shop"
    label = "shop"
    default_auto_field = "django.db.models.AutoField"
