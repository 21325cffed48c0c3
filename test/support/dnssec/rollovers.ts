// SPDX-License-Identifier: Apache-2.0
/** For rollovers on real servers: timers of seconds, a registry that follows CDS, and clients that keep asking. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { type ApiReply, type Site, until, zoneText } from "../daemon.ts";
import { ask } from "../daemon-client.ts";
import type { Validator } from "./validators.ts";

export const DAY_SECS = 86_400;
export const QUICK = { dnskeyTtlSecs: 2, marginSecs: 2, parentCheckSecs: 1 };
export const DS_TTL = 3;

export type Api = (path: string, method?: string, document?: object) => Promise<ApiReply>;

export const at = (port: number) => ({ host: "127.0.0.1", port });

/** With TTLs of two seconds. */
export const quickZone = (...lines: readonly string[]): string =>
  zoneText(1, ...lines).replaceAll(/\b300\b/g, "2");

export interface ZoneStatus {
  readonly phase: string;
  readonly waitsFor: readonly string[];
  readonly keys: readonly { readonly tag: number }[];
}

/** The routes of one zone. */
export function keysApi(api: Api, apex: string) {
  const path = `/api/v1/zones/${apex}/dnssec`;
  const status = async (): Promise<ZoneStatus> => JSON.parse((await api(path)).text);
  const untilStatus = async (what: string, holds: (found: ZoneStatus) => boolean) => {
    let last: ZoneStatus | null = null;
    return until(what, async () => {
      await pause(150);
      last = await status();
      return holds(last) && last;
    }).catch((error) => assert.fail(`${error.message}: ${JSON.stringify(last)}`));
  };
  const post = async (verb: string, document: object): Promise<void> => {
    const { status, text } = await api(`${path}/${verb}`, "POST", document);
    assert.equal(status, 200, text);
  };
  return {
    status,
    reach: (phase: string) => untilStatus(`${apex} is ${phase}`, (one) => one.phase === phase),
    heldBy: (text: RegExp) =>
      untilStatus(`${apex} waits for ${text}`, (one) => text.test(one.waitsFor.join())),
    roll: (key: string) => post("roll", { key }),
    confirm: (ds: string, ttlSecs = 1) => post("confirm", { ds, ttlSecs }),
  };
}

/** Repeats `work` until the site ends, or until the result is called. */
export function repeat(site: Site, ms: number, work: () => Promise<unknown>) {
  let isEnded = false;
  const loop = (async () => {
    while (!isEnded) await Promise.all([work(), pause(ms)]);
  })();
  const end = (): Promise<void> => {
    isEnded = true;
    return loop;
  };
  site.atEnd(end);
  return end;
}

/** Copies the CDS records that the server at `port` has into the zone `test` behind `parent`. */
export function followCds(site: Site, parent: Api, apex: string, port: number) {
  let last = "";
  return repeat(site, 400, async () => {
    const cds = await ask(at(port), `${apex}.`, "CDS").catch(() => []);
    if (cds.length === 0 || cds.join() === last) return;
    const path = `/api/v1/zones/test/records/${apex}/DS`;
    const reply = cds[0]!.startsWith("0 0 ")
      ? await parent(path, "DELETE")
      : await parent(path, "PUT", { ttl: DS_TTL, data: cds });
    if (reply.status < 300) last = cds.join();
  });
}

/** Asks all validators again and again, so that their caches are of all ages. */
export function keepValidating(site: Site, validators: readonly Validator[], apex: string) {
  const seen = new Map<string, number>();
  const questions = [`www.${apex} A`, `${apex} NS`, `www.${apex} TXT`, `missing.${apex} A`];
  let round = 0;
  const end = repeat(site, 200, () => {
    const [name, type] = questions[round++ % questions.length]!.split(" ") as [string, string];
    const one = async ({ kind, ask }: Validator): Promise<void> => {
      const key = `${(await ask(name, type)).verdict} by ${kind}`;
      seen.set(key, (seen.get(key) ?? 0) + 1);
    };
    return Promise.all(validators.map(one));
  });
  const untilAll = (verdict: string) =>
    until(`all answers are ${verdict}`, async () => {
      const all = questions.map((text) => text.split(" ") as [string, string]);
      const found = await Promise.all(validators.flatMap((v) => all.map((q) => v.ask(...q))));
      await pause(200);
      return found.every((one) => one.verdict === verdict);
    });
  /** Since the last call each validator has given only these verdicts. */
  const expect = (what: string, ...verdicts: readonly string[]): void => {
    const others = [...seen.keys()].filter((key) => !verdicts.includes(key.split(" ")[0]!));
    const logs = others.length === 0 ? [] : validators.map(({ log }) => log().slice(-1500));
    assert.deepEqual(others, [], `${what}: ${others}\n${logs.join("\n")}`);
    assert.ok(seen.size >= validators.length, what);
    seen.clear();
  };
  return { untilAll, expect, end };
}
