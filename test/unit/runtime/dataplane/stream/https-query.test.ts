// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  originForm,
  readHttpsQueryBody,
  readHttpsQueryHead,
} from "../../../../../src/runtime/dataplane/stream/https-query.ts";

const head = (method: string, target: string, contentType = "") =>
  readHttpsQueryHead({ method, target, contentType }, "/q");

test("any message is decoded from its URI, also among other parameters", () => {
  fc.assert(
    fc.property(fc.uint8Array({ minLength: 12, maxLength: 600 }), (octets) => {
      const text = Buffer.from(octets).toString("base64url");
      for (const target of [`/q?dns=${text}`, `/q?a=1&dns=${text}&b`]) {
        const found = head("GET", target);
        assert.ok(found.kind === "message");
        assert.deepEqual([...found.octets], [...octets]);
      }
    }),
  );
});

test("parsing a request never throws, whatever its target and content type", () => {
  fc.assert(
    fc.property(fc.string(), fc.string(), fc.string(), (method, target, type) => {
      head(method, target, type);
      head("GET", `/q?dns=${target}`);
    }),
  );
});

test("RFC 9112 §3.2.2: a target may be the whole URI", () => {
  const same = { "/dns-query?dns=AA": "/dns-query?dns=AA", "*": "*", "": "" };
  const whole = {
    "https://dns.test/dns-query?dns=AA": "/dns-query?dns=AA",
    "HTTP://[::1]:443/dns-query": "/dns-query",
    "https://dns.test?dns=AA": "/?dns=AA",
    "https://dns.test": "/",
  };
  for (const [target, form] of Object.entries({ ...same, ...whole })) {
    assert.equal(originForm(target), form);
  }
});

test("a body is accepted if its size is valid for a DNS message", () => {
  const kinds = [11, 12, 65_535, 65_536].map((size) => readHttpsQueryBody(new Uint8Array(size)));
  assert.deepEqual(
    kinds.map((one) => (one.kind === "refused" ? one.status : one.kind)),
    [400, "message", "message", 413],
  );
});
