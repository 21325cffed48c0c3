// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createApp, OPENAPI_PATH } from "../../../src/api/app.ts";
import { apiHtml, apiScript, css, html, script } from "../../../src/api/gen/page.ts";
import { pageRows } from "../../../src/api/page.ts";
import { logOf, view } from "./sample.ts";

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
  assert.deepEqual(named.sort(), pageRows.map(({ path }) => path).sort());
  for (const path of named) {
    const got = await app.inject(path);
    assert.equal(got.statusCode, 200, path);
    assert.match(String(got.headers["content-security-policy"]), /default-src 'none'.*'self'/);
  }
});

test("text that somebody typed cannot become a part of the page", () => {
  const markup = /innerHTML|outerHTML|insertAdjacentHTML|document\.write|eval|Function\(/;
  for (const text of [script, apiScript]) assert.doesNotMatch(text, markup);
  assert.doesNotMatch(html + apiHtml, /<script(?![^>]*src=)|\son\w+=|style=/);
});

test("nothing comes from another server", () => {
  for (const text of [html, css, script, apiHtml, apiScript])
    assert.doesNotMatch(text, /https?:\/\/|url\(|@import/);
});
