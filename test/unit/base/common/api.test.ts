// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { apiCall, readNextCursor } from "../../../../src/base/common/api.ts";

test("a user's text cannot leave its part of the path or of the query", () => {
  const params = { zone: "0/25.2.0.192.in-addr.arpa", name: "a?b#$&", type: "%41" };
  const { method, path } = apiCall("deleteRecords", { params, query: { force: true } });
  assert.equal(method, "DELETE");
  assert.equal(
    path,
    "/api/v1/zones/0%2F25.2.0.192.in-addr.arpa/records/a%3Fb%23%24%26/%2541?force=true",
  );

  const drain = apiCall("drain", { query: { subject: "fra", reason: "a&force=true" } });
  assert.equal(drain.path, "/api/v1/forced/drain?subject=fra&reason=a%26force%3Dtrue");
});

test("the path of the root zone survives a browser", () => {
  const { path } = apiCall("getZoneFile", { params: { zone: "." } });
  assert.equal(new URL(path, "https://ns1.example.org").pathname, "/api/v1/zones/%40/file");
});

test("empty values and false are not sent, but zero is", () => {
  const query = { cursor: "", limit: undefined, steeredMax: 0 };
  assert.equal(apiCall("listZones", { query }).path, "/api/v1/zones?steeredMax=0");
  assert.equal(apiCall("listResources", { query: { changed: false } }).path, "/api/v1/resources");
});

test("the cursor of the next page is read behind any prefix", () => {
  assert.equal(readNextCursor('</dns/api/v1/zones?limit=2&cursor=a%2Bb>; rel="next"'), "a+b");
  assert.equal(readNextCursor(""), "");
});
