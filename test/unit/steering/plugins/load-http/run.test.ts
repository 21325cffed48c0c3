// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import type { RequestListener } from "node:http";
import { type TestContext, test } from "node:test";
import { createTlsContextCache } from "../../../../../src/runtime/net/authorities.ts";
import type { LoadQuery } from "../../../../../src/steering/health/types.ts";
import {
  PAGE_SIZE_MAX,
  startLoadRequests,
} from "../../../../../src/steering/plugins/load-http/run.ts";
import { deadPort, SELDOM, serveHttp, serveSilence, target } from "../servers.ts";

const query: LoadQuery = {
  ...{ format: "json", load: "busy", rate: false, capacity: "", tokenFile: "" },
};

function start(t: TestContext, tokenOf: (file: string) => string | Error = () => "") {
  const runner = startLoadRequests({ secureContext: createTlsContextCache(), tokenOf });
  t.after(() => runner.retain(new Set()));
  return async (port: number, own: Partial<LoadQuery> = {}, probe = {}) => {
    const settings = { method: "GET", path: "/load", requestsPerConnection: SELDOM } as const;
    const asked = target(port, { ...settings, timeoutMs: 10_000, ...probe });
    return runner.run({ ...asked, load: { ...query, ...own } });
  };
}

test("the numbers come with the result, over one connection", async (t) => {
  const seen: (string | undefined)[] = [];
  const port = await serveHttp(t, ({ url, headers }, response) => {
    seen.push(`${url} ${headers.authorization} ${headers["accept-encoding"]}`);
    response.end('{"busy":12}');
  });
  const ask = start(t, (file) => `token-of-${file}`);
  const first = await ask(port, { tokenFile: "a" });
  assert.deepEqual(first.figures, { load: 12, capacity: null, ageMs: null, draining: false });
  assert.equal(first.passed, true);
  assert.equal((await ask(port, { tokenFile: "a" })).reused, true);
  assert.deepEqual(seen, Array(2).fill("/load Bearer token-of-a identity"));
});

test("an invalid report gives a reason and no numbers", async (t) => {
  const ask = start(t);
  const reasonOf = async (answer: RequestListener) => {
    const result = await ask(await serveHttp(t, answer));
    assert.deepEqual([result.passed, result.figures], [false, undefined]);
    return result.reason;
  };
  assert.equal(await reasonOf((_, r) => void r.writeHead(401).end()), "status 401");
  assert.equal(
    await reasonOf((_, r) => void r.writeHead(302, { location: "/" }).end()),
    "status 302",
  );
  assert.equal(await reasonOf((_, r) => void r.end("busy: 5")), "the page is not JSON");
  assert.equal(
    await reasonOf((_, r) => void r.writeHead(200, { "content-encoding": "gzip" }).end("x")),
    "the server compressed the page without being asked to",
  );
  assert.equal(
    await reasonOf((_, r) => void r.end(Buffer.alloc(PAGE_SIZE_MAX + 1, 0x20))),
    `the page has more than ${PAGE_SIZE_MAX} bytes`,
  );
});

test("an endpoint that stalls or is gone ends with its deadline", async (t) => {
  const ask = start(t);
  const silent = await serveSilence(t);
  assert.equal((await ask(silent.port, {}, { timeoutMs: 50 })).reason, "no answer within 50 ms");
  const half = await serveHttp(t, (_, response) => void response.write('{"busy":'));
  assert.equal((await ask(half, {}, { timeoutMs: 300 })).reason, "no answer within 300 ms");
  assert.equal((await ask(await deadPort())).reason, "connection refused");
});

test("no request is sent if the token is missing", async (t) => {
  const port = await serveHttp(t, () => assert.fail("it was asked"));
  const ask = start(t, () => new Error("the file does not contain a token"));
  const { abstained, reason } = await ask(port, { tokenFile: "a" });
  assert.deepEqual([abstained, reason], [true, "the file does not contain a token"]);
});
