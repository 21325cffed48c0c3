// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { watchUrl } from "../../../../src/runtime/sources/url.ts";
import { newFolder, record, serve, urlLookup } from "../../../support/steering/sources.ts";

describe("a URL with targets", { concurrency: true }, () => {
  test("is requested with its ETag and the current token, and recovers with a 304", async (t) => {
    const file = newFolder(t);
    let [wanted, unchanged] = ["Token one", 0];
    const url = await serve(t, (_url, response, { headers }) => {
      if (headers.authorization !== wanted) return response.writeHead(403).end();
      if (headers["if-none-match"] !== '"1"') {
        return response.writeHead(200, { etag: '"1"' }).end('[{"targets":["a"]}]');
      }
      unchanged += 1;
      return response.writeHead(304).end();
    });
    const tokenFile = file("token", "one\n");
    const seen = record(t, watchUrl, urlLookup(url, { tokenFile, tokenScheme: "Token" }));
    await seen.until(() => unchanged >= 2);
    assert.deepEqual(seen.history, ["a"]);
    wanted = "Token other";
    await seen.fails(/status 403: it does not accept the token/);
    file("token", "other");
    await seen.has("a");
  });

  test("redirects are followed on the same server only", async (t) => {
    let strangers = 0;
    const other = await serve(t, (_url, response) => response.end(String((strangers += 1))));
    const places: Record<string, string> = { "/old": "/new", "/away": other, "/loop": "/loop" };
    const url = await serve(t, ({ pathname }, response) => {
      const location = places[pathname];
      return location ? response.writeHead(302, { location }).end() : response.end("[]");
    });
    const from = (path: string) =>
      record(t, watchUrl, urlLookup(url + path, { intervalMs: 60_000 }));
    await Promise.all([
      from("/old").has(),
      from("/away").fails(/redirects to another host/),
      from("/loop").fails(/redirects more than 3 times/),
    ]);
    assert.equal(strangers, 0);
  });
});
