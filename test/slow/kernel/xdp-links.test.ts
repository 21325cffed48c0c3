// SPDX-License-Identifier: Apache-2.0
/**
 * Which program an interface has, with a server in this process and a native link. The file runs itself in a
 * network namespace. test/slow/packages/restarts.test.ts follows a link from process to process.
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { closeSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { loadXdp, type XdpProgram } from "../../../src/runtime/dataplane/xdp/program.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { seenMemory, xdpReason } from "../../support/kernel/xdp.ts";
import { nativeForTests } from "../../support/native.ts";
import { isAlone, netnsReason, runAlone } from "../../support/netns.ts";

const CLIENT = join(import.meta.dirname, "../../machine/steady-queries.ts");
const { addon, reason } = nativeForTests();

const ip = (words: string): string => execFileSync("ip", words.split(" "), { encoding: "utf8" });

function readCard(): { readonly index: number; readonly program: number | undefined } {
  const [{ ifindex, xdp }] = JSON.parse(ip("-json link show card"));
  return { index: ifindex, program: xdp?.prog.id };
}

/** Those of the client's end, which are not the server's. */
const farLinks = new Set<number>();

function listLinks(): { readonly descriptor: number; readonly id: string }[] {
  return readdirSync("/proc/self/fdinfo").flatMap((name) => {
    try {
      const id = /^link_id:\s(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${name}`, "utf8"))?.[1];
      return id === undefined || farLinks.has(Number(name)) ? [] : { descriptor: Number(name), id };
    } catch {
      // It was closed meanwhile.
      return [];
    }
  });
}

function loadOtherProgram(): XdpProgram {
  const seen = seenMemory(addon!);
  assert.ok(typeof seen !== "string");
  const program = loadXdp(addon!, seen.maps, 16 * 2 ** 20, 1232);
  assert.ok(typeof program !== "string");
  return program;
}

/** Gives the namespace of the client. A native answer reaches it only if its end has a program too. */
function connectClient(t: TestContext, program: XdpProgram): string {
  const client = `azimuth-links-${process.pid}`;
  ip(`netns add ${client}`);
  t.after(() => void ip(`netns delete ${client}`));

  ip("link add card up type veth peer name far address 02:00:00:00:00:01");
  const [{ ifindex }] = JSON.parse(ip("-json link show far"));
  const link = program.attach(ifindex, "native") as number;
  farLinks.add(link);
  ip(`link set far netns ${client}`);
  ip(`-n ${client} link set far up`);
  ip(`-n ${client} address add 192.0.2.1/24 dev far`);
  ip("address add 192.0.2.53/24 dev card");
  ip("neighbour add 192.0.2.1 lladdr 02:00:00:00:00:01 dev card");
  return client;
}

/** Checks how a server attaches, keeps and releases the XDP link of an interface. */
async function followInterface(t: TestContext): Promise<void> {
  const other = loadOtherProgram();
  const client = connectClient(t, other);
  const otherLink = other.attach(readCard().index, "native") as number;
  const site = createSite(t, {
    node: {
      listen: ["192.0.2.53:53"],
      xdp: { interfaces: ["card", "later"] },
      limits: { tableMiB: 16 },
    },
    zones: { "example.org.": { file: "org.zone" } },
  });
  site.write("org.zone", zoneText(1, "www A 192.0.2.80"));
  const { daemon, api, metrics, stop } = await startTestDaemon(site);
  const readRefusal = async (place: number): Promise<string | null | undefined> =>
    (await api("/api/v1/status")).body.xdp?.interfaces[place].refusal;

  await t.test(
    "an interface freed by another XDP program is attached only on a reload",
    async () => {
      assert.match(await until("it is refused", () => readRefusal(0)), /^another XDP program/);
      closeSync(otherLink);

      // The server has looked at all interfaces again when it has attached to this one.
      ip("link set card mtu 1400");
      ip("link add later up type veth peer name later-far");
      await until("the new interface has the program", async () => (await readRefusal(1)) === null);
      assert.equal(readCard().program, undefined);

      daemon.reload();
      await until("the first interface has it", async () => (await readRefusal(0)) === null);
      assert.notEqual(readCard().program, undefined);
    },
  );

  await t.test(
    "the sockets answer for a dead thread, and the next one keeps the link",
    async () => {
      const [links, { program }] = [listLinks(), readCard()];
      assert.equal(links.length, 2);

      await daemon.threads.get("xdp")!.terminate();
      const words = `netns exec ${client} ${process.execPath} ${CLIENT} --server 192.0.2.53`.split(
        " ",
      );
      const options = ["--name", "www.example.org", "--waiting-max", "100", "true"];
      const { sent, lost } = JSON.parse(
        (await promisify(execFile)("ip", [...words, ...options])).stdout,
      );
      assert.equal(lost, 0);
      // Nobody would count an answer of the dead thread's program, whose table may be reused meanwhile.
      await until("all queries are counted", async () => {
        return (await metrics()).get('azimuth_queries_total{transport="udp"}') === sent;
      });

      await until("the interface has another program", () => readCard().program !== program);
      assert.notEqual(readCard().program, undefined);
      assert.deepEqual(listLinks(), links);
    },
  );

  await t.test("the server can put its program back, as after a failed upgrade", async () => {
    const [links, { program }] = [listLinks(), readCard()];
    for (const { descriptor } of links) assert.equal(other.enterLink(descriptor), null);
    assert.notEqual(readCard().program, program);

    daemon.reload();
    await until("the interface has the program again", () => readCard().program === program);
    assert.deepEqual(listLinks(), links);
  });

  await t.test(
    "the link of a deleted interface is closed, and a stop closes all links",
    async () => {
      ip("link delete later");
      await until("one link is left", () => listLinks().length === 1);

      await stop();
      assert.deepEqual([listLinks(), readCard().program], [[], undefined]);
    },
  );
}

const skip = xdpReason(addon, reason) || (!isAlone && netnsReason());

test("a server manages the XDP link of its interface", { skip }, async (t) => {
  if (isAlone) return followInterface(t);
  const { code, text } = await runAlone(t, import.meta.filename, []);
  assert.equal(code, 0, text);
});
