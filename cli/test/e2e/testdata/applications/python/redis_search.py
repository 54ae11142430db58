"""redis-py's search commands: indexes of hashes and of JSON documents, queries, descriptions and refusals."""
import json
import os

import redis
from redis.commands.search.aggregation import AggregateRequest
from redis.commands.search.field import (
    GeoField,
    NumericField,
    TagField,
    TextField,
    VectorField,
)
from redis.commands.search.index_definition import IndexDefinition, IndexType
from redis.commands.search.query import NumericFilter, Query

host, port = os.environ["ADDRESS"].split(":")
# Without legacy_responses, redis-py gives results the same form in both protocols.
client = redis.Redis(
    host, int(port), protocol=int(os.environ.get("PROTOCOL", "3")), decode_responses=True, legacy_responses=False
)


def same(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


def finds(index, query, total, ids, **params):
    result = index.search(query, params or None)
    same((result.total, [doc.id for doc in result.docs]), (total, ids.split()))
    return result.docs


def refused(words, call, *args):
    try:
        call(*args)
    except redis.ResponseError as e:
        assert words in str(e), f"got {e}, want {words}"
    else:
        raise AssertionError(f"no error, want {words}")


client.flushdb()
books = client.ft("books")
refused("Unknown index name", books.info)
refused("Unknown index name", books.dropindex)
schema = [TagField("genres"), TagField("code", separator=";", case_sensitive=True), NumericField("year", sortable=True)]
books.create_index(schema, definition=IndexDefinition(prefix=["book:"]), stopwords=[])
refused("Index already exists", books.create_index, schema)
client.hset("book:1", mapping={"genres": "Crime, science fiction", "code": "a,1;B", "year": 1999})
client.hset("book:2", mapping={"genres": "crime", "code": "b", "year": 1950})
client.hset("book:3", mapping={"genres": "poetry", "year": 2020})
client.hset("book:4", mapping={"genres": "poetry", "year": "unknown"})
client.hset("film:1", mapping={"genres": "crime", "year": 1999})

same(finds(books, "@genres:{science fiction}", 1, "book:1")[0].code, "a,1;B")
finds(books, "@code:{b}", 1, "book:2")
finds(books, Query("@code:{$code}"), 1, "book:1", code="a,1")
finds(books, Query("@year:[$low ($high]").sort_by("year"), 2, "book:2 book:1", low=1950, high=2020)
finds(books, Query("@year>=1999 -@genres:{crime}"), 1, "book:3")
finds(books, Query("@genres:{crime | poe*}").sort_by("year", asc=False).paging(1, 2), 4, "book:1 book:2")
finds(books, Query("*").add_filter(NumericFilter("year", 1950, 2000, minExclusive=True)), 1, "book:1")
finds(books, Query("@genres:{crime}").limit_ids("book:2", "book:3").no_content().verbatim().timeout(5000), 1, "book:2")
finds(books, Query("*").paging(0, 0), 4, "")
doc = finds(books, Query("@year:[2020 2020]").return_field("year", as_field="published"), 1, "book:3")[0]
assert doc.published == "2020" and not hasattr(doc, "genres"), doc

info = books.info()
same([info["index_name"], int(info["num_docs"]), int(info["hash_indexing_failures"])], ["books", 4, 1])
same([int(info["indexing"]), float(info["percent_indexed"])], [0, 1])
same({a["attribute"]: a["type"] for a in info["attributes"]}, {"genres": "TAG", "code": "TAG", "year": "NUMERIC"})

with redis.Redis(host, int(port)) as plain:  # all defaults: bytes, and the results of earlier releases
    same(finds(plain.ft("books"), "@year:[1950 1950]", 1, "book:2")[0].genres, "crime")
    same(int(plain.ft("books").info()["num_docs"]), 4)

shops = client.ft("shops")
client.json().set("shop:1", "$", {"city": "Oslo", "open": True, "prices": [3, 40]})
client.json().set("shop:2", "$", {"city": "Rome", "open": False, "prices": [15]})
shops.create_index(
    [TagField("$.city", as_name="city"), TagField("$.open", as_name="open"),
     NumericField("$.prices[*]", as_name="price")],
    definition=IndexDefinition(prefix=["shop:"], index_type=IndexType.JSON),
)
same(json.loads(finds(shops, "@price:[10 20]", 1, "shop:2")[0].json), client.json().get("shop:2"))
client.json().arrappend("shop:1", "$.prices", 12)
same(finds(shops, Query("@price:[10 20] @open:{true}").return_fields("city"), 1, "shop:1")[0].city, "Oslo")
same(finds(shops, Query("@city:{oslo}").return_fields("price").dialect(3), 1, "shop:1")[0].price, "[3,40,12]")
same(sorted(client.execute_command("FT._LIST")), ["books", "shops"])

other = client.ft("other")
refused("TEXT fields are not supported", other.create_index, [TextField("title")])
refused("GEO fields are not supported", other.create_index, [GeoField("place")])
vector = VectorField("v", "FLAT", {"TYPE": "FLOAT32", "DIM": 2, "DISTANCE_METRIC": "L2"})
refused("VECTOR fields are not supported", other.create_index, [vector])
refused("FT.AGGREGATE is not supported", books.aggregate, AggregateRequest("*"))
refused("TEXT search is not supported", books.search, "crime")
refused("Syntax error", books.search, "@genres:{crime")

books.dropindex()
shops.dropindex(delete_documents=True)
same(sorted(client.keys()), ["book:1", "book:2", "book:3", "book:4", "film:1"])
refused("Unknown index name", books.search, "*")
