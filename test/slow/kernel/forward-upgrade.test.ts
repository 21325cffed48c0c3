// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { createSite, runAzimuth, startProcess, until } from "../../support/daemon.ts";
import { exchange, parse } from "../../support/daemon-client.ts";

const NXDOMAIN = 3;

test("in an upgrade the old server forwards until the new one can", async (t) => {
  const resolver = createSocket("udp4").bind(0, "127.0.0.1");
  await once(resolver, "listening");
  t.after(() => resolver.close());
  resolver.on("message", (query, { port, address }) => {
    query.writeUInt16BE(0x8180 | NXDOMAIN, 2);
    resolver.send(query, port, address);
  });

  const site = createSite(t, {
    node: { log: { level: "info" } },
    zones: { "corp.example": { forward: [`127.0.0.1:${resolver.address().port}`] } },
  });
  // A transfer thread that starts while the file `hold` exists waits for its removal.
  site.write(
    "hold.cjs",
    `const { existsSync, writeFileSync } = require("node:fs");
     const isTransfer = require("node:worker_threads").workerData?.hasCluster === false;
     while (isTransfer && existsSync(__dirname + "/hold")) {
       writeFileSync(__dirname + "/held", "");
       Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
     }`,
  );
  const old = await startProcess(site, 3, [], ["--require", site.path("hold.cjs")]);
  site.atEnd(async () => {
    const [owner] = readFileSync(site.path("state/azimuth.pid"), "utf8").split(" ");
    if (Number(owner) !== old.child.pid) process.kill(Number(owner), "SIGKILL");
  });

  let count = 0;
  const askMany = async () => {
    for (let i = 0; i < 100; i += 1) {
      const query = composeQuery({ name: `n${count++}.corp.example`, type: "A" });
      const reply = await exchange(old.v4, query, 20_000);
      assert.equal(reply && parse(reply.octets).rcode, NXDOMAIN);
    }
  };
  await askMany();

  site.write("hold", "");
  const exited = once(old.child, "exit");
  const upgrade = runAzimuth(site, ["upgrade", "--socket", site.socket]);
  await until("the new transfer thread waits", () => existsSync(site.path("held")));
  await askMany();

  rmSync(site.path("hold"));
  assert.equal(await upgrade.ended, 0, upgrade.stderr());
  await exited;
  await askMany();
});
