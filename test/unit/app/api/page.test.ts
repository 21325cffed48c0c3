// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { buildConsole } from "../../../../scripts/build-console.mjs";
import { createApp } from "../../../../src/app/api/app.ts";
import { pageRows } from "../../../../src/app/api/page.ts";
import { OPENAPI_PATH } from "../../../../src/base/common/api.ts";
import { logOf, view } from "./sample.ts";

// This file may run without the test runner, which builds the console.
await buildConsole();
const { apiHtml, apiScript, css, html, script } = await import(
  "../../../../src/app/api/gen/page.ts"
);

test("every file that the page names is served, with its type and policy", async (t) => {
  const app = createApp({ view: view(), log: logOf(), address: null });
  t.after(() => app.close());
  // Relative, so that the page works in a folder of a proxy.
  const links = [...`${html}${apiHtml}`.matchAll(/(?:src|href)="\.(\/[^"]*)"/g)];
  const named = [...new Set(links.map(([, path]) => path!))].filter(
    (path) => path !== OPENAPI_PATH,
  );
  // For pages of the operator.
  named.push("/beacon.js");
  // The scripts link to these.
  named.push("/", "/api");
  assert.deepEqual(named.sort(), pageRows.map(({ path }) => path).sort());
  for (const path of named) {
    const got = await app.inject(path);
    assert.equal(got.statusCode, 200, path);
    assert.match(String(got.headers["content-security-policy"]), /default-src 'none'.*'self'/);
  }
});

test("a file is compressed for a browser, and not sent again while it is unchanged", async (t) => {
  const app = createApp({ view: view(), log: logOf(), address: null });
  t.after(() => app.close());
  const get = (headers: Record<string, string>) => app.inject({ url: "/page.js", headers });
  const plain = await get({});
  assert.equal(plain.body, script);
  assert.equal((await get({ "accept-encoding": "gzip;q=0, br" })).body, script);
  const packed = await get({ "accept-encoding": "gzip, br" });
  assert.equal(gunzipSync(packed.rawPayload).toString(), script);
  const again = await get({ "if-none-match": String(plain.headers.etag) });
  assert.deepEqual([again.statusCode, again.body], [304, ""]);
  assert.equal((await get({ "if-none-match": 'W/"other"' })).statusCode, 200);
});

test("user input cannot be injected into the page as HTML", () => {
  const markup = /innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\(|Function\(/i;
  const sources = globSync(join(import.meta.dirname, "../../../../src/app/console/**/*.{ts,tsx}"));
  assert.ok(sources.length > 10);
  for (const path of sources) assert.doesNotMatch(readFileSync(path, "utf8"), markup, path);
  assert.doesNotMatch(html + apiHtml, /<script(?![^>]*src=)|\son\w+=|style=/);
});

test("the page loads nothing from another server", () => {
  // Namespaces of XML, examples in empty fields, and the link that the licence of the map asks for.
  const harmless = /https?:\/\/(?:www\.w3\.org|[\w.]*example\.)|href:"https:\/\/db-ip\.com"/g;
  for (const text of [html, css, script, apiHtml, apiScript])
    assert.doesNotMatch(text.replaceAll(harmless, ""), /https?:\/\/\w|url\((?!#)|@import/);
});
