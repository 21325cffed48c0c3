// SPDX-License-Identifier: Apache-2.0
/** Which frames the program at XDP takes at all, and that it stays within the verifier's patience. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { addressFromText } from "../../../../../src/base/common/address.ts";
import {
  type CounterName,
  counters as counterRows,
} from "../../../../../src/base/layout/counters.ts";
import { OVERLOAD_HEAD_XDP_INTERVAL_NS } from "../../../../../src/base/layout/gen/overload.ts";
import { settingsFlags } from "../../../../../src/base/layout/settings.ts";
import { composeQuery } from "../../../../../src/dns/protocol/compose.ts";
import { nameToText } from "../../../../../src/dns/protocol/names.ts";
import {
  listCoveredNetworks,
  resolverNetworkToText,
} from "../../../../../src/features/overload/networks.ts";
import { followSamples, writeRegulars } from "../../../../../src/runtime/dataplane/overload.ts";
import {
  settingsOff,
  writeSettings,
  writeStale,
} from "../../../../../src/runtime/dataplane/settings.ts";
import type { XdpProgram } from "../../../../../src/runtime/dataplane/xdp/program.ts";
import { queryFrame, readFrame } from "../../../../support/kernel/frames.ts";
import { serverCookie } from "../../../../support/kernel/server-cookie.ts";
import {
  askXdp,
  NOW,
  openXdpWorld,
  type XdpWorld,
  xdpReason,
} from "../../../../support/kernel/xdp.ts";
import { NETWORK } from "../../../../support/kernel/xdp-network.ts";
import { nativeForTests } from "../../../../support/native.ts";
import { createWorld } from "../../../../support/world.ts";

const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason);
const zone =
  "@ 300 SOA ns1 hostmaster 1 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\nwww A 192.0.2.1\n" +
  "sub NS ns.example.net.\ngo CNAME host.corp\nmail MX 1 host.corp\nsvc HTTPS 1 www ipv4hint=auto\n" +
  "to-sub CNAME www.sub\nwide HTTPS 1 many ipv4hint=auto\nwide HTTPS 2 many ipv4hint=auto\n" +
  Array.from({ length: 60 }, (_, i) => `many A 198.51.100.${i}\n`).join("");
const deeper =
  "@ 300 SOA ns1.example.org. hostmaster 1 7200 1800 259200 120\n@ NS ns1.example.org.\nwww A 192.0.2.2\n";
const zones = { "example.org.": zone, "deep.example.org.": deeper, "example.net.": deeper };
/** Zones without data: below one of ours, above one, and beside all. */
const FORWARDED = ["corp.example.org.", "net.", "internal."];
const world: XdpWorld | null =
  skip === false
    ? openXdpWorld(addon!, (memory) => createWorld({ zones, hold: FORWARDED, memory }))
    : null;
after(() => world?.close());

const V4 = addressFromText("198.51.100.7")!;
const V6 = addressFromText("2001:db8::7")!;
const query = composeQuery({ id: 7, name: "www.example.org.", type: "A" });

/** Whether a frame is answered; if not, it must come out as it went in. */
function isAnswered(frame: Uint8Array, program: XdpProgram = world!.program): boolean {
  const out = new Uint8Array(2048);
  const { action, size } = program.run(frame, out);
  if (action === "pass") assert.deepEqual(out.slice(0, size), frame);
  return action !== "pass";
}

/** A frame with other octets at `at`, its IPv4 checksum made right again. */
function changed(frame: Uint8Array, at: number, ...octets: readonly number[]): Uint8Array {
  const copy = frame.slice();
  copy.set(octets, at);
  if (copy[12] !== 8 || copy[13] !== 0) return copy;
  copy.fill(0, 24, 26);
  let sum = 0;
  for (let i = 14; i < 34; i += 2) sum += (copy[i]! << 8) | copy[i + 1]!;
  sum = (sum & 0xffff) + (sum >> 16);
  copy.set([~sum >> 8, ~sum], 24);
  return copy;
}

const flipped = (frame: Uint8Array, at: number): Uint8Array =>
  frame.map((octet, i) => (i === at ? octet ^ 1 : octet));

test("the verifier walks less than 700,000 instructions", { skip }, (t) => {
  const { walked } = world!.program;
  t.diagnostic(`${walked} instructions`);
  assert.ok(walked > 0 && walked < 700_000, `${walked}`);
});

/** What the system leaves in place of a checksum that the network card is to make (IPv4). */
function sumOfAddresses(frame: Uint8Array): readonly number[] {
  let sum = 17 + frame.length - 34;
  for (let i = 26; i < 34; i += 2) sum += (frame[i]! << 8) | frame[i + 1]!;
  sum = (sum & 0xffff) + (sum >> 16);
  return [sum >> 8, sum & 0xff];
}

test("a query to a listening address is answered", { skip }, () => {
  for (const client of [V4, V6]) {
    const out = new Uint8Array(2048);
    const { size, action } = world!.program.run(queryFrame(client, query), out);
    assert.equal(action, "answer");
    const { to, message } = readFrame(out.subarray(0, size));
    assert.deepEqual(to, client);
    assert.equal(Buffer.from(message).toString("hex").slice(0, 12), "000784000001");
  }
  // IPv4 does without a checksum; one of this machine is finished by network cards.
  const frame = queryFrame(V4, query);
  assert.ok(isAnswered(changed(frame, 40, 0, 0)));
  assert.ok(isAnswered(changed(frame, 40, ...sumOfAddresses(frame))));
  // Ethernet fills short frames up.
  const padded = new Uint8Array(90);
  padded.set(queryFrame(V4, query));
  assert.ok(isAnswered(padded));
});

test("frames for other hosts, and anything but plain datagrams, are passed on unchanged", {
  skip,
}, () => {
  const v4 = queryFrame(V4, query);
  const v6 = queryFrame(V6, query);
  const stranger = addressFromText("192.0.2.99")!;
  const others: Record<string, Uint8Array> = {
    "another port": queryFrame(V4, query, { toPort: 5353 }),
    "another address": queryFrame(V4, query, { to: stranger }),
    "another station": queryFrame(V4, query, { toStation: [2, 0, 0, 0, 0, 9] }),
    "a broadcast frame": queryFrame(V6, query, { toStation: [255, 255, 255, 255, 255, 255] }),
    "source port 0": queryFrame(V4, query, { fromPort: 0 }),
    "IPv4 options": changed(v4, 14, 0x46),
    "a first fragment": changed(v4, 20, 0x20, 0),
    "a later fragment": changed(v4, 20, 0, 1),
    "TCP over IPv4": changed(v4, 23, 6),
    "a wrong length": changed(v4, 17, 0xff),
    "a bad checksum": flipped(v4, 24),
    "a damaged question": flipped(v4, 56),
    "a damaged question over IPv6": flipped(v6, 76),
    "a damaged type": flipped(v4, v4.length - 3),
    "a broken VLAN tag": changed(v4, 12, 0x81, 0),
    "an extension header": changed(v6, 20, 44),
    "no checksum over IPv6": changed(v6, 60, 0, 0),
    "half a frame": v6.subarray(0, 50),
  };
  for (const [story, frame] of Object.entries(others))
    assert.equal(isAnswered(frame), false, story);
});

test("queries from source addresses that cannot be answered are left to the system", {
  skip,
}, () => {
  const bad = ["0.0.0.0", "127.0.0.1", "224.0.0.1", "255.255.255.255", "192.0.2.53"];
  for (const text of [...bad, "::", "::1", "ff02::1", "2001:db8:53::53"]) {
    assert.equal(isAnswered(queryFrame(addressFromText(text)!, query)), false, text);
  }
});

test("passed frames are counted by reason", { skip }, () => {
  const ask = (name: string, type: string, more = {}): Uint8Array =>
    queryFrame(V4, composeQuery({ name, type, ...more }));
  const version = { code: 19, data: new Uint8Array(0) };
  const [v4, v6] = [queryFrame(V4, query), queryFrame(V6, query)];
  const inserted = (frame: Uint8Array, at: number, ...bytes: number[]) =>
    Uint8Array.from([...frame].toSpliced(at, 0, ...bytes));
  const cases: readonly [CounterName | null, Uint8Array][] = [
    ["xdpPassedMessage", ask("www.example.org.", "A", { opcode: 2 })],
    ["xdpPassedOption", ask("www.example.org.", "A", { edns: { options: [version] } })],
    ["xdpPassedType", ask("www.example.org.", "ANY")],
    ["xdpPassedZone", ask("www.example.com.", "A")],
    ["xdpPassedName", ask("to-sub.example.org.", "A")],
    ["xdpPassedAnswer", ask("wide.example.org.", "HTTPS")],
    ["xdpPassedRoute", queryFrame(addressFromText("192.0.2.53")!, query)],
    ["xdpPassedFrame", queryFrame(V4, query, { tag: "81000008" })],
    ["xdpPassedFrame", queryFrame(V6, query, { tag: "88a8006481000007" })],
    ["xdpPassedFrame", queryFrame(V6, query, { toStation: [2, 0, 0, 0, 0, 9] })],
    ["xdpPassedFrame", queryFrame(V4, new Uint8Array(600))],
    ["xdpPassedFrame", changed(v4, 20, 0x20, 0)],
    ["xdpPassedFrame", flipped(v4, 56)],
    ["xdpPassedFrame", inserted(changed(v4, 14, 0x46), 34, 1, 1, 1, 1)],
    ["xdpPassedFrame", inserted(changed(v6, 20, 44), 54, 17, 0, 0, 1, 0, 0, 0, 9)],
    ["xdpPassedFrame", inserted(changed(v6, 20, 60), 54, 17, 0, 1, 4, 0, 0, 0, 0)],
    // Later fragments, TCP and other ports are no queries over UDP.
    [null, changed(v4, 20, 0, 1)],
    [null, inserted(changed(v6, 20, 44), 54, 17, 0, 0, 8, 0, 0, 0, 9)],
    [null, changed(v4, 23, 6)],
    [null, queryFrame(V6, query, { toPort: 443 })],
  ];
  const names = Object.keys(counterRows);
  const { program, counters, outcomes } = world!;
  for (const [name, frame] of cases) {
    program.addCounters(counters, outcomes);
    const before = counters.slice();
    assert.equal(isAnswered(frame), false, name);
    program.addCounters(counters, outcomes);
    const grown = names.filter((_, i) => counters[i] !== before[i]);
    assert.deepEqual(grown, name === null ? [] : [name]);
  }
});

test("the zone of the previous query is reused only for names in that zone", { skip }, () => {
  const names = ["www", "www.deep", "deep", "www", "no.deep", "no.shallow", "ns1", ""];
  const all = names.map((name) => `${name === "" ? "" : `${name}.`}example.org.`);
  for (const name of [...all, "www.example.net.", ...all.reverse(), "example.net.", "net."]) {
    const isAnswered = askXdp(world!, V4, composeQuery({ name, type: "A" }), 1);
    assert.equal(isAnswered, name !== "net.", name);
  }
});

test("names in forwarded zones are left to the sockets, and our own names beside them are not", {
  skip,
}, () => {
  const { settings } = world!.memory;
  writeSettings(settings, { ...settingsOff, flags: settingsFlags.FORWARD });
  const cases: readonly [string, string, boolean][] = [
    ["www.example.org.", "A", true],
    ["host.corp.example.org.", "A", false],
    ["corp.example.org.", "SOA", false],
    ["nothing.example.org.", "A", true],
    // Nobody has addresses for it here.
    ["mail.example.org.", "MX", true],
    // What a chain says of our own is for the sockets, too.
    ["go.example.org.", "A", false],
    ["www.example.net.", "A", true],
    ["example.com.net.", "A", false],
    ["a.b.c.internal.", "AAAA", false],
  ];
  for (const [name, type, isOurs] of [...cases, ...cases.toReversed()]) {
    assert.equal(askXdp(world!, V4, composeQuery({ name, type }), 1), isOurs, name);
  }
  writeSettings(settings, settingsOff);
});

test("EDNS queries whose answers need extra options are left to the sockets", { skip }, () => {
  const { settings } = world!.memory;
  const plain = queryFrame(V4, query);
  const edns = queryFrame(V4, composeQuery({ name: "www.example.org.", type: "A", edns: {} }));
  const are = (): readonly boolean[] => [isAnswered(plain), isAnswered(edns)];
  assert.deepEqual(are(), [true, true]);
  writeSettings(settings, { ...settingsOff, agent: Uint8Array.from([1, 97, 0]) });
  assert.deepEqual(are(), [true, false]);
  writeSettings(settings, { ...settingsOff, flags: 2 });
  writeStale(settings, 1);
  assert.deepEqual(are(), [true, false]);
  writeStale(settings, 0);
  writeSettings(settings, settingsOff);
  assert.deepEqual(are(), [true, true]);
});

test("the size of an answer is limited by both the client and the interface", { skip }, () => {
  const sizeFor = (answerMax: number, payload: number): number | null => {
    world!.setNetwork({
      interfaces: NETWORK.interfaces.map((link) => ({ ...link, mtu: answerMax + 28 })),
    });
    const message = composeQuery({ name: "many.example.org.", type: "A", edns: { payload } });
    const out = new Uint8Array(2048);
    const { action, size } = world!.program.run(queryFrame(V4, message), out);
    return action === "pass" ? null : readFrame(out.subarray(0, size)).message.length;
  };
  const whole = sizeFor(1232, 1232)!;
  assert.ok(whole > 60 * 16);
  assert.ok(sizeFor(1232, 512)! < 100, "truncated");
  // The sockets can send it in fragments.
  assert.equal(sizeFor(whole - 1, 1232), null);
  assert.equal(sizeFor(whole, 1232), whole);
});

test("over budget, the program drops unknown clients, then those with cookies, and never regulars", {
  skip,
}, (t) => {
  const { memory, program, counters, outcomes } = world!;
  const intervalWord = OVERLOAD_HEAD_XDP_INTERVAL_NS >> 2;
  const secret = new Uint8Array(16).fill(9);
  writeSettings(memory.settings, { ...settingsOff, cookieSecrets: [secret] });
  t.after(() => {
    writeSettings(memory.settings, settingsOff);
    memory.overload[intervalWord] = 0;
  });
  const regulars = ["203.0.113.9", "2001:db8:f1:7::9"];
  const networks = regulars.flatMap((text) => listCoveredNetworks(text, 1));
  writeRegulars(memory.overload, networks, 0xf00dcafe);
  const withCookie = (of: Uint8Array): Uint8Array => {
    const options = [{ code: 10, data: serverCookie(secret, new Uint8Array(8), of, NOW) }];
    return composeQuery({ name: "www.example.org.", type: "A", edns: { options } });
  };
  /** Of 500 queries, while the clock stands. */
  const taken = (client: Uint8Array, message = query, clockMs = 5000): number =>
    Array.from({ length: 500 }, () =>
      program.run(queryFrame(client, message), new Uint8Array(2048), { clockMs }),
    ).filter(({ action }) => action !== "drop").length;
  // Each processor has a budget of its own.
  assert.equal(addon!.pinThread(addon!.cpuAt(0)), 0);

  program.takeBusiest();
  assert.equal(taken(V4), 500);
  assert.equal(program.takeBusiest(), 500);
  memory.overload[intervalWord] = 1_000_000;
  assert.equal(taken(V4), 128);
  assert.equal(taken(V6), 0);
  assert.equal(taken(V4, composeQuery({ name: "example.org.", type: "ANY" })), 0);
  assert.equal(taken(V4, withCookie(V6)), 0);
  assert.equal(taken(V4, withCookie(V4)), 128);
  for (const text of regulars) assert.equal(taken(addressFromText(text)!), 500, text);
  // The debt of the regulars is bounded, and unknown clients get what is left.
  assert.equal(taken(V4, query, 5300), 43);
  counters.fill(0);
  program.addCounters(counters, outcomes);
  const names = Object.keys(counterRows);
  const counts = ["firstRegular", "firstCookie", "droppedLate"].map(
    (name) => counters[names.indexOf(name)],
  );
  assert.deepEqual(counts, [1000, 128, 372 + 1500 + 372 + 457]);
});

test("the program takes one sample per clock step", { skip }, () => {
  const read = followSamples(world!.memory.overload, 0);
  const missing = composeQuery({ name: "no.example.org.", type: "A" });
  for (const [client, message, clockMs] of [
    [V4, query, 9000],
    [V6, missing, 9003],
    // Passed on, so it stands for none.
    [V4, composeQuery({ name: "example.org.", type: "ANY" }), 9006],
  ] as const) {
    // A busy processor does not read the clock for each query.
    for (let i = 0; i < 130; i += 1) {
      world!.program.run(queryFrame(client, message), new Uint8Array(2048), { clockMs });
    }
  }
  assert.deepEqual(
    read(9).map((one) => [
      resolverNetworkToText(one.network),
      one.isNoerror,
      nameToText(one.name),
      one.queries,
    ]),
    [
      ["198.51.100.0/24", true, "www.example.org.", 1],
      ["2001:db8::/48", false, "no.example.org.", 1],
      ["198.51.100.0/24", false, "example.org.", 0],
    ],
  );
});
