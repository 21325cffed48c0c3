// SPDX-License-Identifier: Apache-2.0
/**
 * Steady writers: one on each server that takes changes, beside all steps of a scene. Each name is written
 * once and perhaps removed, so no later write can hide the loss of an earlier one.
 */
import { setTimeout as pause } from "node:timers/promises";
import { transfer } from "./dns.ts";
import type { Model } from "./model.ts";
import { Broken, eventually, forAll } from "./patience.ts";
import { expectWritten, put, update } from "./records.ts";
import type { Server } from "./server.ts";
import { isInstalled } from "./system.ts";
import type { World } from "./world.ts";

const NONE = "NXDOMAIN";
const PAUSE_MS = 1000;
const POLL_MS = 20;
/** Writers make no pause for so long before and after the beginning of a trouble. */
const HURRY_MS = 200;
/** Of so many names, one is sent by UPDATE, and another one is removed again. */
const CYCLE = 5;

export interface Writers {
  /** Resolves when requests are on their way. */
  hurry(): Promise<void>;
  stop(): Promise<void>;
}

export function startWriters(world: World, report: (broken: Broken) => void): Writers {
  let [isStopped, hurryUntil] = [false, 0];
  const keepWriting = async (server: Server): Promise<void> => {
    for (let last = 0; !isStopped; await pause(POLL_MS)) {
      const now = performance.now();
      if (server.status !== "running" || (now > hurryUntil && now < last + PAUSE_MS)) continue;
      await writeName(world, server).catch((error) => {
        if (!(error instanceof Broken)) throw error;
        report(error);
      });
      last = performance.now();
    }
  };
  const servers = world.servers.filter(({ kind }) => kind === "single" || kind === "member");
  const all = Promise.all(servers.map(keepWriting));
  return {
    hurry() {
      hurryUntil = performance.now() + 2 * HURRY_MS;
      return pause(HURRY_MS);
    },
    async stop() {
      isStopped = true;
      await all;
    },
  };
}

async function writeName(world: World, server: Server): Promise<void> {
  const { ledger } = world.model;
  const number = ledger.size;
  const name = `n${number}.dynamic.example`;
  const write = async (send: typeof put, before: string, text: string): Promise<boolean> => {
    const { life } = server;
    ledger.set(name, new Set([before, text]));
    const one = await send(world, server, name, text);
    if (one.result !== "failed") ledger.set(name, new Set([one.result === "done" ? text : before]));
    // A trouble may have hit the server between its reply and this check.
    const isSame = () => server.life === life && server.status === "running";
    if (isSame() && !world.broken.has("stored state")) {
      await expectWritten(world, name, [one], [text]);
    }
    return one.result === "done" && isSame();
  };
  const send = number % CYCLE === 0 && isInstalled("nsupdate") ? update : put;
  const isDone = await write(send, NONE, server.name);
  if (isDone && number % CYCLE === 1) await write(put, server.name, NONE);
}

/** Returns a function that allows the loss of all writes from now until its call, and of no others. */
export function markLedger({ ledger }: Model): () => void {
  const marked = new Map(ledger);
  return () => {
    for (const [name, texts] of ledger) {
      ledger.set(name, new Set([...texts, ...(marked.get(name) ?? [NONE])]));
    }
  };
}

/** When the troubles have ended. */
export async function writesAreKept({ model: { ledger }, servers, note }: World): Promise<void> {
  if (ledger.size === 0) return;
  await eventually("D1", "no acknowledged write is lost", () =>
    forAll(servers, async (server) => {
      const lines = await transfer(server.host.v4, "dynamic.example");
      if (lines === null) return `${server.name} does not transfer dynamic.example`;
      const served = new Map(lines.map((line) => [line.split(" ")[0], line.split(" ")[3]]));
      const wrong = [...ledger].filter(([name, texts]) => !texts.has(served.get(name) ?? NONE));
      const list = wrong.map(([name, texts]) => `${name} is not ${[...texts]}`).join("; ");
      return wrong.length === 0 ? null : `${server.name}: ${list}`;
    }),
  );
  const certain = [...ledger.values()].filter((texts) => texts.size === 1).length;
  note(`the steady writers have written ${ledger.size} names, ${certain} of them for certain`);
}
