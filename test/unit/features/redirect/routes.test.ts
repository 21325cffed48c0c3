// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../../../../src/features/redirect/routes.ts";
import { view } from "../../app/api/sample.ts";

const row = routes.find(({ id }) => id === "redirect");

/** Status and Location for a request from `peer`, with these addresses of the endpoint. */
async function redirect(query: object, peer: string | null, addresses: object = {}) {
  const asked: string[] = [];
  const own = { endpoint: "web/fra1", pop: "fra", v4: "192.0.2.1", v6: null, target: null };
  const of = view({
    select(name, client) {
      asked.push(client);
      const endpoints = name.startsWith("empty") ? [] : [{ ...own, ...addresses }];
      return { name, client, ttlSecs: 30, epoch: 1, endpoints };
    },
  });
  const request = { params: {}, accept: "", peer, caller: "", role: "read" } as const;
  const { status, headers } = await row!.handle(of, { ...request, query });
  return [status, headers?.["location"], ...asked];
}

test("a client is sent to its own endpoint, by name if there is one", async () => {
  const name = "www.example.org";
  assert.deepEqual(await redirect({ name }, "198.51.100.7"), [
    302,
    "https://192.0.2.1/",
    "198.51.100.7",
  ]);
  const path = "/a/b.mp4?part=2";
  assert.deepEqual(await redirect({ name, path, client: "203.0.113.9" }, "198.51.100.7"), [
    302,
    `https://192.0.2.1${path}`,
    "203.0.113.9",
  ]);
  assert.deepEqual(await redirect({ name, scheme: "http" }, "2001:db8::1", { v6: "2001:db8::9" }), [
    302,
    "http://[2001:db8::9]/",
    "2001:db8::1",
  ]);
  const [, location] = await redirect({ name }, null, { target: "fra1.example.net." });
  assert.equal(location, "https://fra1.example.net/");
});

test("no request can redirect to another destination", async () => {
  const name = "www.example.org";
  assert.deepEqual((await redirect({ name: "empty.example.org" }, null))[0], 404);
  for (const path of ["@evil.example", ".evil.example/", "/a b", "/a\r\nb: c"]) {
    assert.deepEqual((await redirect({ name, path }, null))[0], 400, path);
  }
  // Behind the host it is only a path.
  const [, location] = await redirect({ name, path: "//evil.example" }, null);
  assert.equal(new URL(String(location)).host, "192.0.2.1");
});
