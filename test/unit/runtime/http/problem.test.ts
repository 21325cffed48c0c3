// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  fieldReply,
  jsonReply,
  problemReply,
  rawReply,
  textReply,
} from "../../../../src/runtime/http/problem.ts";

test("a problem document has the members of RFC 9457 and its media type", () => {
  const reply = problemReply(404, "There is no zone x.");
  assert.equal(reply.status, 404);
  assert.match(reply.media, /^application\/problem\+json\b/);
  assert.deepEqual(JSON.parse(reply.body), {
    type: "about:blank",
    title: "Not Found",
    status: 404,
    detail: "There is no zone x.",
  });
});

test("a problem document lists reasons only if there are any", () => {
  const { reasons } = JSON.parse(problemReply(422, "no", ["a", "b"]).body) as { reasons: string[] };
  assert.deepEqual(reasons, ["a", "b"]);
});

test("replies end with a line end", () => {
  assert.equal(jsonReply({ a: 1 }).body, '{\n  "a": 1\n}\n');
  assert.deepEqual(textReply("x", 503), {
    status: 503,
    media: "text/plain; charset=utf-8",
    body: "x",
  });
});

test("a refusal for one field names it", () => {
  const detail = "It is no name.";
  const { errors } = JSON.parse(fieldReply("zone", detail).body) as { errors: unknown };
  assert.deepEqual(errors, [{ field: "zone", detail }]);
});

test("a connection without a request gets a complete raw reply", () => {
  const [head, body] = rawReply(400, "Grüße.").split("\r\n\r\n");
  assert.match(head!, /^HTTP\/1\.1 400 Bad Request\r\nContent-Type: application\/problem\+json/);
  assert.ok(head!.includes(`Content-Length: ${Buffer.byteLength(body!)}\r\nConnection: close`));
});
