"""Rules of the API that its OpenAPI document cannot express. Schemathesis expects every request that matches the document
to be accepted. This hook ignores the failures that are caused by these rules."""

import re

import schemathesis

# Why the document cannot express the rule, the fields that it concerns, and the error text of the API.
RULES = [
    ("JSON Schema cannot restrict every text in the metadata", ".*", "contains a NUL character"),
    ("JSON Schema limits characters, not bytes, and no depth", "content|metadata", "has .* bytes|levels deep"),
    ("regular expressions disagree on what is blank", "name|author|user|after|members|key", "is blank"),
    ("a user is part of paths", "user|after|members", "white space|is a path|contains a NUL character"),
    ("a message needs text, metadata or files", "content|metadata", "is empty|leaves the message empty"),
    ("it depends on what Unicode counts as a word", "query", "has no word|only excludes|has .* terms"),
    ("formats have no bounds", "created_at|expires_at|since|until", "is not an RFC 3339 time from 1970 on"),
    ("it depends on the clock", "created_at|expires_at", "future"),
    ("the limit is on a product", "page", "is too deep"),
    ("cursors are opaque", "after", "is not a cursor|belongs to another order|is not the token of an application"),
    ("ids of events are opaque", "after|Last-Event-ID", "is not the id of an event"),
    ("parameters cannot exclude each other", "before|after|limit|order|key", "together with|is not a parameter of this route"),
    ("a webhook gets either changes or unread messages", "events", "unread_after_seconds"),
    ("an enum of thousands of emoji would bloat generated clients", "emoji", "is not one emoji"),
    ("a file has to be uploaded first", "files", "you have not uploaded"),
    ("a name has no control characters", "name", "contains a control character"),
    ("it depends on the credential", "user", "is missing"),
    ("JSON Schema cannot compare one field of items", "members", "gives a user a second role"),
    ("Schemathesis removes the quotes of an entity tag", "If-Match", "is not a list of entity tags"),
    ("Schemathesis sends 0 where the pattern allows only *", "If-Match", "cannot be a tag here"),
    ("it depends on earlier requests", "keys", "has 2 active keys already"),
    ("it depends on earlier requests", "webhooks", "has 10 webhooks already"),
    ("it depends on earlier requests", "webhook_id", "is disabled"),
    ("the format allows other schemes and every host", "url", "does not begin with|user name|fragment|invalid host|is not https|has no public host"),
]


@schemathesis.hook
def filter_failure(context, failure, case, response):
    kind = type(failure).__name__
    if kind == "UseAfterFree":
        # The route /status also works for deleted messages, and a member or a reaction that was removed can be added again.
        return not case.path.endswith("/status") and "/members" not in case.path and "/reactions/" not in case.path
    if kind == "UnsupportedMethodResponse":
        # PUT is an alias of PATCH.
        return case.method.upper() != "PUT" or "patch" not in case.operation.schema[case.path]
    if kind == "AllowHeaderMismatch":
        return (failure.missing_methods, failure.undocumented_methods) != ([], ["PUT"]) or "PATCH" not in failure.allow_header
    if kind != "RejectedPositiveData":
        return True
    if response.status_code in (304, 410, 412, 422):
        # The object has the state of If-None-Match, was deleted, does not have the state of If-Match, or an earlier request used
        # the same idempotency key.
        return False
    errors = response.json()["errors"]
    return not errors or not all(map(is_explained, errors))


def is_explained(error):
    return any(re.fullmatch(field, error["field"]) and re.search(problem, error["problem"]) for _, field, problem in RULES)
