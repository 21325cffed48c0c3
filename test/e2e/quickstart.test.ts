// SPDX-License-Identifier: Apache-2.0
/** `npm start` as a reader meets it: it runs, says what to try, and what it says is true. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { httpRequest, until } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { portInUse, runScript } from "../support/example.ts";
import { readPage } from "../support/page.ts";

const SERVER = { host: "127.0.0.1", port: 5300 };
const PORTS = [5300, 8053, 8081, 8082, 8083, 8084];

test("the quickstart works as written", { skip: await portInUse(PORTS) }, async (t) => {
  const { child, said, ended } = runScript("start");
  t.after(() => child.kill("SIGKILL"));
  await until("it says what to try", () => said().includes("Ctrl-C stops everything."));
  assert.equal(said().match(/^ {2}dig @/gm)?.length, 2);
  const [, secret] = await until("it prints a link", () => /:8053\/#link=(\S+)\n/.exec(said()));
  const sessions = "http://127.0.0.1:8053/api/v1/sessions";
  assert.equal((await httpRequest(sessions, "POST", undefined, { secret })).status, 201);
  const america = () => ask(SERVER, "www.example.org.", "A", "8.8.8.0/24");
  await until("America goes to iad", async () => (await america())[0] === "198.51.100.1");
  const shown = readPage("README.md").matchAll(
    /^\$ dig .* (\S+) A \+short \+subnet=(\S+)\n(\S+)$/gm,
  );
  const answers = [...shown].map(async ([, name, subnet, address]) => {
    // At the first start the probes of one POP may be through before those of another.
    await until(`${subnet} gets ${address}, as in the README`, async () => {
      const answer = await ask(SERVER, `${name}.`, "A", subnet);
      return answer.length === 1 && answer[0] === address;
    });
  });
  assert.equal((await Promise.all(answers)).length, 2);
  assert.deepEqual(await ask(SERVER, "www.example.org.", "AAAA"), ["2001:db8:1::1"]);
  assert.deepEqual(await ask(SERVER, "x.wild.example.org."), ["192.0.2.81"]);

  const second = runScript("start");
  assert.equal(await second.ended, 1);
  assert.match(second.said(), /another program uses 127\.0\.0\.1:8081/);

  child.stdin.write("stop iad\n");
  await until("America goes to fra", async () => (await america())[0] === "192.0.2.1");
  await httpRequest("http://127.0.0.1:8084/start/iad", "POST");
  await until("iad runs", async () => (await httpRequest("http://127.0.0.1:8082/")).status === 200);
  child.kill("SIGINT");
  assert.equal(await ended, 0);
});
