// SPDX-License-Identifier: Apache-2.0
/** Zones that are wanted otherwise, or not at all, while their transfers are under way (S4). */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type Fault, fault } from "../../../../src/base/common/faults.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { Opcode, Type } from "../../../../src/dns/protocol/iana.ts";
import { nameToText } from "../../../../src/dns/protocol/names.ts";
import { createSecondaries } from "../../../../src/features/transfers/secondaries.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import type { WantedZone } from "../../../../src/runtime/dataplane/transfer-wanted.ts";
import { createQuestions } from "../../../../src/runtime/threads/transfer/questions.ts";
import { peekSavedZone } from "../../../../src/state/store/saved-zones.ts";
import type { Remote } from "../../../../src/steering/resource/types.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";
import { framed, parse } from "../../../support/daemon-client.ts";
import { nativeForTests } from "../../../support/native.ts";
import {
  findSavedZone,
  readSavedText,
  savedPath,
  saveZone,
  textOfVersion,
  versionOfText,
} from "../../../support/zones/saved-zones.ts";
import { startSimplePrimary } from "../../../support/zones/simple-primary.ts";
import {
  startTransferThread,
  type TransferThread,
  wantedZone,
} from "../../../support/zones/transfer-thread.ts";
import { recordOf, soaLine, transferMessage } from "../../../support/zones/transfers.ts";

const { addon } = nativeForTests();

/** What was asked of a primary that only answers when it is told. */
interface Asked {
  readonly zone: string;
  readonly id: number;
  readonly socket: Socket;
}

async function startSilentPrimary(t: TestContext): Promise<{ port: number; asked: Asked[] }> {
  const asked: Asked[] = [];
  const listener = createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (octets: Buffer) => {
      const { id, questions } = parse(new Uint8Array(octets.subarray(2)));
      asked.push({ zone: nameToText(questions[0]!.name), id, socket });
    });
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    for (const { socket } of asked) socket.destroy();
    listener.close();
  });
  return { port: (listener.address() as AddressInfo).port, asked };
}

function want(thread: TransferThread, port: number, zones: readonly string[]): Promise<void> {
  const addresses = [{ host: "127.0.0.1", port }];
  const remotes = [{ id: "p", addresses, key: null, source: null, tls: null }];
  return thread.want({
    remotes,
    zones: zones.map((apex) =>
      wantedZone(apex, { primaries: ["p"] }, { file: savedPath(thread.folder, apex) }),
    ),
  });
}

/** Gives a zone of four records and perhaps others, and waits until it was taken. */
async function giveZone({ id, socket }: Asked, ...more: readonly string[]): Promise<void> {
  const closed = new Promise<void>((resolve) => socket.once("close", () => resolve()));
  const soa = recordOf(soaLine(5));
  const records = [soa, recordOf("@ 60 NS ns"), recordOf("www 60 A 192.0.2.1")];
  socket.end(framed(transferMessage(Type.AXFR, [...records, ...more.map(recordOf), soa], { id })));
  await closed;
}

test("S3, S4: a queued zone still gets its turn after a reconfiguration", async (t) => {
  const { port, asked } = await startSilentPrimary(t);
  const thread = await startTransferThread(t);
  const zones = Array.from({ length: 9 }, (_, i) => `z${i}.example.`);
  await want(thread, port, zones);
  await until("all places are taken", () => asked.length === 8);
  await want(thread, port, zones);
  const [waiting] = zones.filter((zone) => !asked.some((one) => one.zone === zone));
  for (const { socket } of [...asked]) socket.destroy();
  await until("its turn comes", () => asked.some((one) => one.zone === waiting));
});

test("S4: data received for a removed zone is discarded", async (t) => {
  const { port, asked } = await startSilentPrimary(t);
  const thread = await startTransferThread(t);
  const answer = async (one: Asked): Promise<void> => {
    await giveZone(one);
    // What it has to say of that is said by now.
    await thread.order({ kind: "published" });
  };
  const file = savedPath(thread.folder);
  const isSaved = (): boolean => findSavedZone(file) !== null;
  await want(thread, port, ["example.org."]);
  await until("it is asked", () => asked.length === 1);
  await want(thread, port, []);
  await until("its connection is closed", () => asked[0]!.socket.destroyed);
  assert.equal(isSaved(), false);
  assert.ok(!thread.reports.some((one) => one.kind === "zones-saved"));

  await want(thread, port, ["example.org."]);
  await until("it is asked again, at once", () => asked.length === 2);
  await answer(asked[1]!);
  await until("it is kept", () => thread.reports.some((one) => one.kind === "zones-saved"));
  assert.equal(isSaved(), true);
  await want(thread, port, []);
  assert.equal(isSaved(), true, "an operator's own zone may come back");
  await thread.order({ kind: "forget", files: [file] });
  assert.equal(isSaved(), false);
});

test("S5: the control thread checks a received zone; a rejected one is not saved", async (t) => {
  const { port, asked } = await startSilentPrimary(t);
  const texts: string[] = [];
  const place = { file: "example.org.zone", line: 3, column: 1 };
  const thread = await startTransferThread(t, (version) => {
    texts.push(textOfVersion(version));
    return texts.length === 1 ? [fault("ZONE_NO_SOA", place, "none at all")] : [];
  });
  const file = savedPath(thread.folder);
  await want(thread, port, ["example.org."]);
  await until("it is asked", () => asked.length === 1);
  await giveZone(asked[0]!);
  const lastError = (): string | null | undefined =>
    thread.reports.flatMap((one) => (one.kind === "secondaries" ? one.list : [])).at(-1)?.lastError;
  const error = await until("the status says why", () => lastError() ?? null);
  assert.equal(error, "the received zone has errors: ZONE_NO_SOA: none at all");
  assert.match(
    texts[0]!,
    /^example\.org\. .*SOA.*\n.*\nwww\.example\.org\. 60 IN A 192\.0\.2\.1\n$/s,
  );
  assert.equal(findSavedZone(file), null);

  await thread.order({ kind: "zone", apex: "example.org.", action: "retransfer" });
  await until("it is asked again", () => asked.length === 2);
  await giveZone(asked[1]!);
  await until("it is kept", () => thread.reports.some((one) => one.kind === "zones-saved"));
  assert.equal(readSavedText(file), texts[1]);
});

test("a record outside of the zone does not keep the rest from being served", async (t) => {
  const { port, asked } = await startSilentPrimary(t);
  const found: (readonly Fault[])[] = [];
  const thread = await startTransferThread(t, (received) => {
    const strict = found.length === 1;
    const job = {
      apex: "example.org.",
      file: "zone",
      received,
      steered: [],
      known: null,
      strict,
      isSecondary: true,
    };
    found.push(compileZone(job).faults);
    return found.at(-1)!;
  });
  await want(thread, port, ["example.org."]);
  await until("it is asked", () => asked.length === 1);
  await giveZone(asked[0]!, "ns.other.example. 60 A 192.0.2.9");
  await until("it is kept", () => thread.reports.some((one) => one.kind === "zones-saved"));
  await thread.order({ kind: "zone", apex: "example.org.", action: "retransfer" });
  await until("it is asked again", () => asked.length === 2);
  await giveZone(asked[1]!, "ns.other.example. 60 A 192.0.2.9");
  await until("it is refused if it is strict", () => found.length === 2);
  const keys = found.map((faults) =>
    faults.map((one) => one.key).filter((key) => key !== "ZONE_GLUE_MISSING"),
  );
  assert.deepEqual(keys, [["ZONE_OUTSIDE"], ["ZONE_OUTSIDE", "ZONE_STRICT"]]);
});

test("S5: the transfer thread checks a zone itself if the control thread is gone or dies meanwhile", async (t) => {
  const { port, asked } = await startSilentPrimary(t);
  let seen = 0;
  const thread = await startTransferThread(t, () => {
    seen += 1;
    return "silence";
  });
  await want(thread, port, ["example.org."]);
  await until("it is asked", () => asked.length === 1);
  await giveZone(asked[0]!);
  await until("control is asked", () => seen === 1);
  const file = savedPath(thread.folder);
  assert.equal(findSavedZone(file), null);
  thread.loseControl();
  await until("it is kept", () => findSavedZone(file));
  assert.equal(
    await createQuestions(() => null).asked.check("example.org.", versionOfText("")),
    null,
  );
});

test("S6: correcting a clock that was ahead delays neither refresh nor expiry", async (t) => {
  const { folder } = createFolder(t);
  const file = savedPath(folder);
  const hour = 3_600_000;
  const times = { refreshSecs: 2, retrySecs: 1, expireSecs: 1 };
  const confirmedAt = Date.now() + hour;
  saveZone(file, versionOfText(soaLine(1)), {
    serial: 1,
    times,
    confirmedAt,
    expiresAt: confirmedAt + 1000,
  });
  const reported: unknown[] = [];
  let failures = 0;
  const zone = wantedZone("example.org.", { primaries: ["p"] }, { file });
  const context = {
    ...{ stateFolder: folder, remoteOf: () => undefined, watch: { read: () => null } },
    isServed: async () => true,
    log: { warn: (_: unknown, text: string) => void (text === "transfer failed" && failures++) },
    report: (one: { kind: string }) => reported.push(one.kind),
  };
  const secondaries = createSecondaries(context as never, () => null);
  t.after(() => secondaries.close());
  const { now } = Date;
  const ahead = t.mock.method(Date, "now", () => now() + hour);
  secondaries.wanted({ removed: [], put: [zone], isWhole: true });
  await until("the first look has failed", () => failures === 1);
  ahead.mock.restore();
  await until("it looks again", () => failures >= 3);
  await until("it expires", () => reported.includes("zone-expired"));
});

function remoteAt(id: string, ...ports: readonly number[]): Remote {
  const addresses = ports.map((port, i) => ({ host: `127.0.0.${i + 1}`, port }));
  return { id, addresses, key: null, source: null, tls: null };
}

function secondaryOf(thread: TransferThread, apex: string, ...primaries: string[]): WantedZone {
  return wantedZone(apex, { primaries }, { file: savedPath(thread.folder, apex) });
}

function hasSerial(thread: TransferThread, apex: string, serial: number): Promise<boolean> {
  const all = () => thread.reports.flatMap((one) => (one.kind === "secondaries" ? one.list : []));
  const last = () => all().findLast((one) => one.apex === apex);
  return until(`${apex} has ${serial}`, () => last()?.serial === serial);
}

test("S1, S3: a secondary copes with several primaries, a silent one, and failing disk writes", async (t) => {
  const silent = await startSimplePrimary(t, { manner: () => "silent" });
  const first = await startSimplePrimary(t);
  const second = await startSimplePrimary(t, {}, "127.0.0.2");
  const thread = await startTransferThread(t);
  // A file in the place of the folder refuses root, too.
  writeFileSync(join(thread.folder, "zones"), "");
  const stuck = Array.from({ length: 20 }, (_, i) => secondaryOf(thread, `z${i}.`, "silent"));
  await thread.want({
    remotes: [remoteAt("silent", silent.port), remoteAt("pair", first.port, second.port)],
    zones: [...stuck, secondaryOf(thread, "a.example.", "silent", "pair")],
  });
  await hasSerial(thread, "a.example.", 10);
  assert.equal(silent.asked.filter((one) => one.startsWith("AXFR")).length, 8);

  second.serial = 11;
  const notify = composeQuery({ name: "a.example.", type: "SOA", opcode: Opcode.NOTIFY });
  const askedBefore = first.asked.length;
  await thread.ask(notify, { client: "127.0.0.2" });
  await hasSerial(thread, "a.example.", 11);
  assert.ok(first.asked.slice(askedBefore).every((one) => one.startsWith("SOA")));
  const written = () => thread.reports.findLast((one) => one.kind === "zone-unsaved")!;
  assert.match(textOfVersion(written().version), /A 198\.51\.100\.11\n/);

  rmSync(join(thread.folder, "zones"));
  await thread.restart();
  assert.equal(findSavedZone(savedPath(thread.folder, "a.example."))?.timers.serial, 11);
});

test("T5: a transfer that ends with a reused connection is repeated, and is no failure", async (t) => {
  const primary = await startSimplePrimary(t);
  const thread = await startTransferThread(t);
  const zones = Array.from({ length: 20 }, (_, i) => `z${i}.example.`);
  // The last zone waits for a place, and so gets the connection of another.
  const attempts = () => primary.asked.filter((one) => one === `AXFR ${zones.at(-1)}`).length;
  primary.manner = (apex) =>
    apex === zones.at(-1) && attempts() === 1 ? "omits the end" : "answers";
  await want(thread, primary.port, zones);
  const statuses = () =>
    thread.reports.flatMap((one) => (one.kind === "secondaries" ? one.list : []));
  await until("all are received", () =>
    zones.every((apex) => statuses().some((one) => one.apex === apex && one.serial !== null)),
  );
  assert.equal(attempts(), 2);
  assert.deepEqual(
    statuses().flatMap(({ lastError }) => lastError ?? []),
    [],
  );
  const text = readSavedText(savedPath(thread.folder, zones.at(-1)))!;
  assert.equal(text.match(/^www\./gm)?.length, 1);
});

test("S5: when many zones are saved together, a zone with an error is left out", async (t) => {
  const wrong = "z7.example.";
  const lines = (apex: string) => [`${apex === wrong ? "" : "www."}@ 60 CNAME other.invalid.`];
  const primary = await startSimplePrimary(t, { lines });
  const checked: string[] = [];
  const thread = await startTransferThread(t, (received, apex) => {
    checked.push(apex);
    return compileZone({ apex, file: "zone", received, steered: [], known: null }).faults;
  });
  const apexes = Array.from({ length: 300 }, (_, i) => `z${i}.example.`);
  const zones = apexes.map((apex) => secondaryOf(thread, apex, "p"));
  await thread.want({ remotes: [remoteAt("p", primary.port)], zones });

  const listBatches = () =>
    thread.reports.flatMap((one) => (one.kind === "zones-saved" ? [one.apexes] : []));
  const countWritten = () => new Set(listBatches().flat()).size;
  await until("all are checked", () => countWritten() === 299 && checked.includes(wrong));
  for (const { apex, file } of zones) assert.equal(findSavedZone(file) === null, apex === wrong);
  assert.ok(listBatches().length < 299);
  const packed = thread.reports.flatMap(({ pack }) => pack?.zones ?? []);
  assert.equal(packed.length, addon === null ? 0 : 299);
  assert.equal(new Set(checked).size, addon === null ? 300 : 1);
});

test("a saved version whose records are damaged is transferred again under the same serial", async (t) => {
  const primary = await startSimplePrimary(t);
  const thread = await startTransferThread(t);
  const version = versionOfText(`${soaLine(primary.serial)}\n@ 60 NS ns.invalid.\n`);
  const file = saveZone(savedPath(thread.folder), version, { serial: primary.serial });
  // The first two pages have the schema and the timers.
  const database = join(thread.folder, "zones/secondary.db");
  writeFileSync(database, readFileSync(database).fill(0xff, 2 * 4096));
  assert.equal(findSavedZone(file)!.id, version.id);

  await want(thread, primary.port, ["example.org."]);
  await until("it is replaced", () => (peekSavedZone(file)?.id ?? version.id) !== version.id);
  assert.match(readSavedText(file)!, /^www.*198\.51\.100\.10$/m);
});
