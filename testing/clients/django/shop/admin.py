"""Lists with filters, search and a hierarchy of dates."""

from django.contrib import admin

from .models import Order, Product


@admin.register(Product)
class ProductAdmin(admin.ModelAdmin):
    list_display = ["name", "price"]
    search_fields = ["name"]
    list_filter = ["added"]


@admin.register(Order)
class OrderAdmin(admin.ModelAdmin):
    list_display = ["customer", "state", "placed"]
    list_filter = ["state", "products"]
    date_hierarchy = "placed"
    search_fields = ["customer__username"]
