"""The models of the first migration: the load is the version that runs before a deployment."""

from django.db import models


class Customer(models.Model):
    spent = models.IntegerField()


class Order(models.Model):
    customer = models.ForeignKey(Customer, models.CASCADE)
    amount = models.IntegerField()
