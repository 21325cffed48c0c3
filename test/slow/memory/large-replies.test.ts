// SPDX-License-Identifier: Apache-2.0
/** A server with 512 MiB has large zones, and every route is read, also by clients that stall. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { isLong } from "../../support/long.ts";
import { lacksCgroups } from "../../support/memory/cgroup.ts";
import {
  assertUnharmed,
  keepAsking,
  type LimitedServer,
} from "../../support/memory/limited-server.ts";
import {
  open,
  openCall,
  openGrpc,
  stall,
  startLargeServer,
  sweepGrpc,
  sweepRest,
} from "../../support/memory/sweep.ts";
import { runVerb } from "../../support/verbs.ts";

const skip = lacksCgroups();

async function sweep(t: TestContext, server: LimitedServer, zones: readonly string[]) {
  const countLost = isLong ? await keepAsking(server) : async () => 0;
  const large = await sweepRest(t, server, zones);
  const stalling = isLong ? large : large.filter(({ path }) => path.includes("/file"));
  assert.ok(stalling.length > 0);
  for (const { path, method } of stalling)
    await stall(t, server, path, () => open(server, path, method));
  await sweepGrpc(t, server, zones);
  assert.equal(await countLost(), 0);
}

test("large zones are read whole, in pages or streams", { skip }, async (t) => {
  const contents = isLong
    ? { texts: 1000, addresses: 240_000, endpoints: 200 }
    : { texts: 70, addresses: 1000, endpoints: 200 };
  const server = await startLargeServer(t, contents);
  await sweep(t, server, isLong ? ["texts.example", "addresses.example"] : ["texts.example"]);
  for (const method of isLong ? ["GetZoneFile", "ListRecords"] : []) {
    const zone = method === "GetZoneFile" ? "addresses.example" : "texts.example";
    await stall(t, server, method, () => openCall(server, method, { zone }));
  }

  await t.test("commands follow the pages", async () => {
    for (const options of [[], ["--find", "t"]]) {
      const { out, err } = await runVerb(
        server.site,
        "record",
        "list",
        "texts.example",
        ...options,
      );
      const names = out.match(/^t\d+\./gm) ?? [];
      assert.deepEqual([names.length, new Set(names).size], [contents.texts, contents.texts], err);
    }
  });

  await t.test("gRPC has what REST streams", async () => {
    const call = openGrpc(t, server);
    const ids = (endpoints) => endpoints.map(({ endpoint }) => endpoint);
    const { body } = await server.api("GET", "/endpoints");
    assert.equal(body.length, 5 * contents.endpoints + 2);
    assert.deepEqual(ids((await call("listEndpoints")).message.items), ids(body));

    const { text } = await server.api("GET", "/zones/addresses.example/file");
    assert.equal((await call("getZoneFile", { zone: "addresses.example" })).message.text, text);
  });
  assertUnharmed(server.process.stderr(), server.cgroup);
});
