"""What the shop sells and to whom."""

from django.contrib.postgres.fields import ArrayField
from django.db import models
from django.db.models import F, Q


class Product(models.Model):
    name = models.CharField(max_length=80, unique=True)
    price = models.DecimalField(max_digits=8, decimal_places=2)
    labels = ArrayField(models.CharField(max_length=20), default=list, blank=True)
    details = models.JSONField(default=dict, blank=True)
    added = models.DateTimeField(auto_now_add=True)

    class Meta:
        constraints = [models.CheckConstraint(condition=Q(price__gte=0), name="price_not_negative")]
        indexes = [models.Index(F("price").desc(), name="dearest"), models.Index(fields=["name"], name="cheap", condition=Q(price__lt=5))]

    def __str__(self):
        return self.name


class Order(models.Model):
    class State(models.TextChoices):
        OPEN = "open"
        SENT = "sent"

    customer = models.ForeignKey("auth.User", models.CASCADE, related_name="orders")
    products = models.ManyToManyField(Product, related_name="orders")
    state = models.CharField(max_length=8, choices=State, default=State.OPEN, db_comment="How far it has got")
    placed = models.DateField()
