"""Tryton: creates, searches, changes and deletes parties with addresses and categories."""

import sys

from proteus import Model, config

config.set_trytond(f"postgresql:///{sys.argv[1]}")
Party, Category = Model.get("party.party"), Model.get("party.category")

customers = Category(name="Customers")
customers.save()
retail = Category(name="Retail", parent=customers)
retail.save()
for name, city in [("Ann Lee", "Oslo"), ("René Dubois", "Lyon"), ("Bob Stone", "Oslo")]:
    party = Party(name=name)
    party.addresses.new(city=city)
    party.categories.append(Category(retail.id))
    party.save()

assert sorted(party.code for party in Party.find([])) == ["1", "2", "3"]
ann, bob = Party.find([("addresses.city", "=", "Oslo")], order=[("name", "ASC")])
assert [party.name for party in Party.find([("rec_name", "ilike", "%rene%")])] == ["René Dubois"]
ann.name = "Ann Berg"
ann.save()
bob.delete()
found = Party.find([("categories", "child_of", [customers.id], "parent")], order=[("name", "ASC")])
assert [party.name for party in found] == ["Ann Berg", "René Dubois"]
print("checked")
