"""The mapper and the administration pages; the runner makes a database for them and drops it."""

import datetime as dt
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

from django.contrib.auth.models import User
from django.contrib.postgres.aggregates import ArrayAgg
from django.contrib.postgres.search import SearchQuery, SearchVector
from django.db import IntegrityError, connection, transaction
from django.db.models import Avg, Count, Exists, F, OuterRef, Q, Sum, Window
from django.db.models.functions import Rank, TruncMonth
from django.test import TestCase, TransactionTestCase

from .models import Order, Product


def fill():
    ada = User.objects.create_superuser("ada", password="secret")
    products = Product.objects.bulk_create(
        Product(name=f"Tea {n}", price=n, labels=["tea", f"t{n % 2}"], details={"origin": {"year": 2000 + n}}) for n in range(10))
    for month in 1, 1, 2:
        order = Order.objects.create(customer=ada, placed=dt.date(2024, month, 5))
        order.products.set(products[month:month + 3])


class Mapper(TestCase):
    @classmethod
    def setUpTestData(cls):
        fill()

    def test_aggregates(self):
        months = Order.objects.annotate(month=TruncMonth("placed")).values("month").annotate(n=Count("id"), total=Sum("products__price"))
        self.assertEqual([(row["month"].month, row["n"], row["total"]) for row in months.order_by("month")], [(1, 6, 12), (2, 3, 9)])
        names = Order.objects.aggregate(names=ArrayAgg("products__name", distinct=True, ordering="products__name"))["names"]
        self.assertEqual(names, ["Tea 1", "Tea 2", "Tea 3", "Tea 4"])

    def test_conditions(self):
        self.assertEqual(Product.objects.filter(labels__contains=["t1"], details__origin__year__gt=2005).count(), 2)
        unsold = Product.objects.filter(~Exists(Order.objects.filter(products=OuterRef("pk"))) | Q(name__iregex="^tea 1$"))
        self.assertEqual(unsold.count(), 7)
        ranked = Product.objects.annotate(place=Window(Rank(), order_by=F("price").desc()))
        self.assertEqual(ranked.filter(place__lte=2).values_list("name", flat=True)[1], "Tea 8")
        self.assertEqual(Product.objects.annotate(text=SearchVector("name")).filter(text=SearchQuery("teas")).count(), 10)

    def test_changes(self):
        Product.objects.bulk_create([Product(name="Tea 1", price=7)], update_conflicts=True, unique_fields=["name"], update_fields=["price"])
        self.assertEqual(Product.objects.get(name="Tea 1").price, 7)
        Product.objects.filter(price__lt=3).update(price=F("price") + Decimal("0.5"))
        with self.assertRaises(IntegrityError), transaction.atomic():
            Product.objects.update(price=-1)
        self.assertEqual(Product.objects.aggregate(Avg("price"))["price__avg"], Decimal("5.2"))
        self.assertEqual(User.objects.get().delete()[0], 13)

    def test_administration(self):
        self.client.login(username="ada", password="secret")
        for page in "order/", "order/?placed__year=2024&placed__month=1", "order/?q=ada&state__exact=open", "product/?q=tea&o=-2", "product/?added__gte=2024-01-01":
            self.assertEqual(self.client.get(f"/admin/shop/{page}").status_code, 200, page)
        product = {"name": "Mate", "price": "4", "labels": "tea", "details": "{}"}
        self.assertRedirects(self.client.post("/admin/shop/product/add/", product), "/admin/shop/product/")
        chosen = {"action": "delete_selected", "_selected_action": [Product.objects.get(name="Mate").pk], "post": "yes"}
        self.assertRedirects(self.client.post("/admin/shop/product/", chosen), "/admin/shop/product/")
        self.assertContains(self.client.get("/admin/"), "Mate")


class Locks(TransactionTestCase):
    def test_rows_are_locked_for_others(self):
        fill()

        def sell(_):
            try:
                with transaction.atomic():
                    product = Product.objects.select_for_update().get(name="Tea 5")
                    product.price += 1
                    product.save()
            finally:
                connection.close()

        with ThreadPoolExecutor(4) as threads:
            list(threads.map(sell, range(8)))
        self.assertEqual(Product.objects.get(name="Tea 5").price, 13)
