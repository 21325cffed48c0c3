// SPDX-License-Identifier: Apache-2.0
/** Loops in one thread that sign a zone or receive it, with the clock and the connection in a test's hands. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import { sha256 } from "../../../src/base/system/digest.ts";
import { createIntake, type Intake } from "../../../src/cluster/signed/intake.ts";
import type { OwnQuestion, ZonesQuestion } from "../../../src/cluster/signed/messages.ts";
import { createOffers } from "../../../src/cluster/signed/offers.ts";
import type { SigningOrder } from "../../../src/reconciler/core/next-signing.ts";
import { createLoop } from "../../../src/reconciler/jobs/loop.ts";
import { createSignedTable } from "../../../src/reconciler/jobs/table-zones.ts";
import { createMemory } from "../../../src/runtime/dataplane/memory.ts";
import { createPublisher } from "../../../src/runtime/dataplane/publisher.ts";
import { generateKey, type KeyPair } from "../../../src/runtime/keys/key-pair.ts";
import { createLog } from "../../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../../src/runtime/telemetry/transitions.ts";
import type { SigningSpec } from "../../../src/serving/sign/types.ts";
import { verifyTable } from "../../../src/serving/table/open/open.ts";
import { createFolder, desiredState } from "../control.ts";

export const APEX = "example.org.";
export const DAY = 86_400;
export const START = 1_800_000_000;

/** Without a key nothing is signed, which takes less time. */
export function signOrder(pair: KeyPair | null, nowSecs = START, step = 1) {
  const use = { isPublished: true, signsKeys: true, signsZone: true, isForParent: false };
  const spec: SigningSpec = {
    step,
    keys: pair === null ? [] : [{ ...pair.key, ...use }],
    deletesDs: false,
    dnskeyTtlSecs: 60,
    denial: "nsec",
    schedule: { validitySecs: 14 * DAY, renewSecs: 4 * DAY, since: START, serialOffset: step },
  };
  const privateKeys = new Map(pair === null ? [] : [[pair.key.id, pair.pkcs8]]);
  return { kind: "sign", spec, privateKeys, nowSecs, variantsMax: 20 } as const;
}

export const newKey = (): KeyPair => generateKey(13, 257);

export function configText(endpoints = 2, zones = ""): string {
  const rows = Array.from({ length: endpoints }, (_, i) => `e${i}: { pop: fra, v4: 192.0.2.${i} }`);
  return `
pops: { fra: { latitude: 50, longitude: 8 } }
maps: { world: { default: EU } }
pools: { web: { endpoints: { ${rows} } } }
policies: { web: { pool: web } }
zones: { example.org: { file: example.org.zone, steer: { www: web }, dnssec: on }, ${zones} }
`;
}

export const COMPILER = new URL("../../../workers/compiler.ts", import.meta.url);

/** Builds control loops that sign or receive a zone, on a clock that the test controls. */
export function createLoops(t: TestContext, tableMiB = 32, compilerEntry = COMPILER) {
  const clock = { ms: 0 };
  const now = (): number => clock.ms;
  const ticks: (() => void)[] = [];
  const log = createLog({ thread: "test", level: "silent" });

  function createServer(first: SigningOrder) {
    const { folder, write } = createFolder(t);
    const publisher = createPublisher(createMemory(tableMiB));
    const loop = createLoop({
      publisher,
      compilerEntry,
      log,
      transitions: createTransitionRing({}),
      now: () => performance.now(),
      onTableChanged: () => {},
      onFiles: () => {},
    });
    t.after(() => loop.close());
    const server = {
      loop,
      write,
      order: first,
      revision: 0,
      settled: 0,
      header: (apex = APEX) => createSignedTable(() => publisher.image).zoneOf(apex)?.header,
      record: (apex = APEX) => loop.core.zones.get(apex)!,
      digest: () => Buffer.from(publisher.image.directory?.digest ?? []).toString("hex"),
      isIdle: () =>
        !loop.serving.isRunning() &&
        !loop.core.isPublishScheduled &&
        !loop.core.maps.get("world")?.compiling,
      verify() {
        const { views, directory } = publisher.image;
        assert.deepEqual(verifyTable(views, directory!.ref, { digest: sha256 }), []);
      },
      async idle() {
        do await pause(2);
        while (!server.isIdle() && !t.signal.aborted);
      },
      async configure(text = configText()) {
        server.revision += 1;
        const state = desiredState(folder, text);
        loop.feed({ kind: "configured", now: performance.now(), state, tableInForce: false });
        await server.idle();
        server.settled = server.revision;
      },
      edit(text: string, apex = APEX) {
        write(`${apex}zone`, text);
        loop.feed({ kind: "files-changed", now: performance.now(), zones: [apex], maps: [] });
        return server.idle();
      },
      change(order: SigningOrder) {
        server.order = order;
        loop.signing.changed(loop.core.zones.keys());
        return server.idle();
      },
    };
    loop.signing.use(() => server.order);
    ticks.push(() => loop.feed({ kind: "tick", now: performance.now() }));
    return server;
  }

  function signer(order: SigningOrder) {
    const server = createServer(order);
    const readStatus = () => {
      const settled = { revision: server.settled, version: 0 };
      return { revision: server.revision, settled, trouble: "" };
    };
    const offers = createOffers({ loop: server.loop, now, readStatus });
    ticks.push(offers.tick);
    const answer = async (question: ZonesQuestion) => copy(await offers.answer(copy(question)));
    return Object.assign(server, { answer });
  }

  function receiver(first: (question: ZonesQuestion) => Promise<unknown>) {
    let cut = Promise.withResolvers<never>();
    const server = Object.assign(createServer({ kind: "receive" }), {
      intake: null as Intake | null,
      spec: null as SigningSpec | null,
      turns: 0,
      /** Octets of pieces. */
      received: 0,
      source: first,
      /** Ends the open questions. */
      connect(source: typeof first) {
        server.source = source;
        cut.promise.catch(() => {});
        cut.reject(new Error("the connection has ended"));
        cut = Promise.withResolvers();
      },
    });
    const ask = async (question: OwnQuestion): Promise<unknown> => {
      if (question.kind === "turn") return void server.turns++;
      const answer = await Promise.race([server.source(question), cut.promise]);
      if (Array.isArray(answer)) for (const part of answer) server.received += part?.length ?? 0;
      return answer;
    };
    server.loop.received.use(async () => {
      const own = () => ({ revision: server.revision, version: 0 });
      const parts = { loop: server.loop, ask, own, now, log, specOf: () => server.spec };
      const intake = createIntake({ ...parts, pause: () => pause(5) });
      ticks.push(intake.tick);
      t.after(intake.close);
      return (server.intake = intake);
    });
    return server;
  }

  async function tick(ms = 0): Promise<void> {
    clock.ms += ms;
    for (const one of ticks) one();
    await pause(5);
  }

  return {
    signer,
    receiver,
    tick,
    /** Each tick takes `ms` on the clock of the loops. */
    async until(holds: () => unknown, ms = 0): Promise<void> {
      for (let i = 0; !holds(); i += 1) {
        assert.ok(i < 10_000, `in vain: ${holds}`);
        await tick(ms);
      }
    },
  };
}

const copy = <T>(value: T): T => decode(encode(value)) as T;
