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
import type { XdpLink } from "../../../src/runtime/dataplane/threads.ts";
import { emptyLinks, listLinkDescriptors } from "../../../src/runtime/dataplane/xdp/dispatcher.ts";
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

/** The descriptors that this test has opened, which are not the server's. */
const ownDescriptors = new Set<number>();

function own(link: XdpLink | string): XdpLink {
  assert.ok(typeof link !== "string", String(link));
  for (const descriptor of listLinkDescriptors([link])) ownDescriptors.add(descriptor);
  return link;
}

/** The server's descriptors whose description matches, with the pattern's group. */
function listOpen(pattern: RegExp): { readonly descriptor: number; readonly id: string }[] {
  return readdirSync("/proc/self/fdinfo").flatMap((name) => {
    try {
      const id = pattern.exec(readFileSync(`/proc/self/fdinfo/${name}`, "utf8"))?.[1];
      const descriptor = Number(name);
      return id === undefined || ownDescriptors.has(descriptor) ? [] : { descriptor, id };
    } catch {
      // It was closed meanwhile.
      return [];
    }
  });
}

const listLinks = () => listOpen(/^link_id:\s(\d+)/m);
const listArrays = () => listOpen(/^map_type:\s3$.*^map_id:\s(\d+)/ms);

/** The server's link of `card`, which must be its only one. */
function findLink(): XdpLink {
  const [{ index, program }, links, arrays] = [readCard(), listLinks(), listArrays()];
  assert.deepEqual([links.length, arrays.length], [1, 1]);
  const dispatcher = { id: program!, descriptor: arrays[0]!.descriptor };
  return { interfaceIndex: index, mode: "native", descriptor: links[0]!.descriptor, dispatcher };
}

function loadOtherProgram(): XdpProgram {
  const seen = seenMemory(addon!);
  assert.ok(typeof seen !== "string");
  const program = loadXdp(addon!, seen.maps, seen.memory.shared, 1232);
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
  own(program.attach(ifindex, "native"));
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
  const otherLink = other.attach(readCard().index, "native") as XdpLink;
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

  let sentInAll = 0;
  /** Sends queries, of which none may be lost. Gives whether the server's program answered any. */
  const isAnsweredAtXdp = async (): Promise<boolean> => {
    const readAnswers = async () => (await api("/api/v1/status")).body.xdp.answers;
    const before = await readAnswers();
    const words = `netns exec ${client} ${process.execPath} ${CLIENT} --server 192.0.2.53`;
    const options = ["--name", "www.example.org", "--waiting-max", "100", "true"];
    const { stdout } = await promisify(execFile)("ip", [...words.split(" "), ...options]);
    const { sent, lost } = JSON.parse(stdout);
    assert.equal(lost, 0);

    sentInAll += sent;
    await until("all queries are counted", async () => {
      return (await metrics()).get('azimuth_queries_total{transport="udp"}') === sentInAll;
    });
    return (await readAnswers()) > before;
  };
  const reload = async (): Promise<void> => {
    daemon.reload();
    await until("the server's program answers", isAnsweredAtXdp);
  };

  await t.test(
    "an interface freed by another XDP program is attached only on a reload",
    async () => {
      assert.match(await until("it is refused", () => readRefusal(0)), /^another XDP program/);
      for (const descriptor of listLinkDescriptors([otherLink])) closeSync(descriptor);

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

  await t.test("the link of a deleted interface is closed", async () => {
    assert.deepEqual([listLinks().length, listArrays().length], [2, 2]);
    ip("link delete later");
    await until("one link is left", () => listLinks().length + listArrays().length === 2);
  });

  await t.test("the sockets answer for a dead thread, and the next keeps the link", async () => {
    const link = findLink();
    await daemon.threads.get("xdp")!.terminate();
    // Nobody would count an answer of the dead thread's program, whose table may be reused meanwhile.
    await isAnsweredAtXdp();
    await until("the next thread's program answers", isAnsweredAtXdp);
    assert.deepEqual(findLink(), link);
  });

  await t.test("the server puts its program back, and the attached one stays", async () => {
    const link = findLink();
    for (const takeOut of [() => other.enterLink(link), () => emptyLinks([link], addon)[0]]) {
      assert.deepEqual(takeOut(), link);
      assert.equal(await isAnsweredAtXdp(), false);
      await reload();
      assert.deepEqual(findLink(), link);
    }
  });

  await t.test("a link that does not run its dispatcher gets a new one", async () => {
    const [link, links] = [findLink(), listLinks()];
    const foreign = other.enterLink({ ...link, dispatcher: undefined }) as XdpLink;
    closeSync(foreign.dispatcher!.descriptor);
    assert.equal(readCard().program, foreign.dispatcher!.id);
    assert.notEqual(readCard().program, link.dispatcher!.id);

    await reload();
    assert.deepEqual([listLinks(), listArrays().length], [links, 1]);
  });

  await t.test("a link that was detached is replaced, and a stop closes all", async () => {
    other.detachLink(findLink());
    assert.equal(readCard().program, undefined);
    await reload();

    await stop();
    assert.deepEqual([listLinks(), listArrays(), readCard().program], [[], [], undefined]);
  });
}

const skip = xdpReason(addon, reason) || (!isAlone && netnsReason());

test("a server manages the XDP link of its interface", { skip }, async (t) => {
  if (isAlone) return followInterface(t);
  const { code, text } = await runAlone(t, import.meta.filename, []);
  assert.equal(code, 0, text);
});
