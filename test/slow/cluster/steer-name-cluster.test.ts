// SPDX-License-Identifier: Apache-2.0
/** One step steers a signed name in a new cluster with a follower, which has never had an `apply`. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { askSigned, keysOf, validate } from "../../support/dnssec/validate.ts";
import { longTest } from "../../support/long.ts";
import {
  AMERICAN,
  FRANKFURT,
  GERMAN,
  startTwoPlaces,
  WASHINGTON,
} from "../../support/steering/two-places.ts";

const SERVERS = ["one", "two", "edge"];
const NAME = "www.example.org.";

longTest(
  "a name is steered, fails over, is undone and is drained by address on voters and a follower",
  async (t) => {
    const more = (name: string) =>
      name === "edge" ? [] : ["signing: { secretFile: ../../secret }"];
    const world = await createRecordCluster(t, { names: ["one", "two"], more }, ["edge"]);
    const { cluster, site } = world;
    const { washington, probe, words } = await startTwoPlaces(t);
    site.write("secret", randomBytes(32).toString("base64"));
    makeSubscriber(cluster, "edge", { follow: ["one", "two"] });
    for (const name of SERVERS) cluster.start(name);
    await cluster.until("one", ({ trouble, subscribers }) => !trouble && subscribers?.length === 1);
    const run = async (name: string, line: string, expected = 0): Promise<string> => {
      const { code, out, err } = await world.verb(name, ...line.split(" "));
      assert.equal(code, expected, out + err);
      return out + err;
    };
    const at = (name: string) => ({ host: "127.0.0.1", port: cluster.port(name) });
    await run("one", "zone add example.org --nameservers ns.invalid --dnssec on");
    await run("one", "record set example.org www A 192.0.2.1");
    const keys = await until("the follower has a key", async () => {
      const found = await keysOf(at("edge"), "example.org.");
      return found.length > 0 && found;
    });
    const allServe = async (german: string, american: string): Promise<void> => {
      for (const name of SERVERS) {
        for (const [client, address] of Object.entries({
          [GERMAN]: german,
          [AMERICAN]: american,
        })) {
          await until(`${name} gives ${client} ${address}`, async () => {
            return (await ask(at(name), NAME, "A", client)).join() === address;
          });
          assert.equal(
            validate(await askSigned(at(name), NAME, "A", client.split("/")[0]), keys),
            null,
          );
        }
      }
    };
    const steer = `steer add ${NAME} ${words.join(" ")} --probe ${probe} --yes`;

    assert.match(await run("edge", steer, 1), /follows/);
    await run("two", steer);
    await allServe(FRANKFURT, WASHINGTON);
    await washington.become("gone");
    await allServe(FRANKFURT, FRANKFURT);
    await run("one", "undo --yes");
    await allServe("192.0.2.1", "192.0.2.1");

    await washington.become("well");
    await run("one", steer);

    // More endpoints than the log takes in one batch of files.
    const endpoints = (address: string) => ({ endpoints: { a: { pop: "iad", v4: address } } });
    const pools = Array.from({ length: 20 }, (_, i) => [`p${i}`, endpoints(WASHINGTON)]);
    site.write("pools.json", JSON.stringify({ pools: Object.fromEntries(pools) }));
    await run("one", `resource apply ${site.path("pools.json")}`);
    const countDrained = async (name: string): Promise<number> => {
      const all = JSON.parse(await run(name, `endpoints ${WASHINGTON} --json`));
      return all.filter(({ forced }) => forced?.shared).length;
    };
    await allServe(FRANKFURT, WASHINGTON);
    assert.match(await run("two", `drain ${WASHINGTON}`), /applies to all servers/);
    await allServe(FRANKFURT, FRANKFURT);
    for (const name of SERVERS) await until(name, async () => (await countDrained(name)) === 21);
    await run("one", `undrain ${WASHINGTON}`);
    for (const name of SERVERS) await until(name, async () => (await countDrained(name)) === 0);

    await cluster.end("two");
    await cluster.until("one", ({ trouble }) => trouble !== "");
    assert.match(await run("one", "drain iad --dry-run"), /would apply only to one/);
    await run("one", steer.replace("www", "app"), 1);
    assert.deepEqual(await ask(at("one"), "app.example.org."), []);
  },
);
