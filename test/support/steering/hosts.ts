// SPDX-License-Identifier: Apache-2.0
/** Looked-up names for tests: what is found of them, records, and a source in simulated time. */
import { addressFromText } from "../../../src/base/common/address.ts";
import { Class, Type } from "../../../src/dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../src/dns/protocol/message.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import type { Answered, Asked } from "../../../src/runtime/net/resolver.ts";
import type { DnsWorld } from "../../../src/runtime/sources/dns-watch.ts";
import type {
  Found,
  Lookup,
  LookupFacts,
  Source,
  Target,
} from "../../../src/steering/discovery/types.ts";

export function foundOf(addresses: readonly string[], facts: Partial<Found> = {}): Found {
  const targets = addresses.map(
    (id) => [id, { id, [id.includes(":") ? "v6" : "v4"]: id }] as const,
  );
  return { targets: new Map(targets), ttlSecs: 60, ...facts };
}

/** An address record, or a CNAME if `data` is a name. */
export function record(owner: string, data: string, ttl = 60): ResourceRecord {
  const address = addressFromText(data);
  const type = address === null ? Type.CNAME : address.length === 4 ? Type.A : Type.AAAA;
  const rdata = address ?? nameFromText(data)!;
  return { owner: nameFromText(owner)!, type, class: Class.IN, ttl, rdata };
}

export function answered(addresses: readonly string[], ttlSecs = 60, scope = 0): Answered {
  return {
    rdatas: addresses.map((one) => addressFromText(one)!),
    isMissing: false,
    ttlSecs,
    scope,
  };
}

export const NXDOMAIN: Answered = { ...answered([]), isMissing: true };

export type Script = (asked: Asked, nowMs: number) => Answered | string;

/** Starts a source whose resolver follows `script`. Time passes only by `pass`. */
export function simulate<L extends Lookup>(
  create: (world: DnsWorld) => Source<L>,
  lookup: L,
  script: Script,
  last: Found | null = null,
) {
  const stop = new AbortController();
  let timer: { readonly at: number; readonly run: () => void } | null = null;
  const seen = {
    script,
    now: 0,
    /** Times of the rounds. */
    rounds: new Set<number>(),
    /** Times at which targets were reported. */
    reports: [] as number[],
    targets: null as readonly Target[] | null,
    facts: {} as LookupFacts,
    failure: null as string | null,
    ids: () => seen.targets?.map(({ id }) => id) ?? null,
    stop: () => stop.abort(),
    async pass(ms: number): Promise<void> {
      const end = seen.now + ms;
      for (;;) {
        await new Promise(setImmediate);
        if (timer === null || timer.at > end) break;
        const { at, run } = timer;
        [seen.now, timer] = [at, null];
        run();
      }
      seen.now = end;
    },
  };
  const world: DnsWorld = {
    now: () => seen.now,
    after(ms, run) {
      timer = { at: seen.now + ms, run };
      return () => {
        timer = null;
      };
    },
    resolver: async () => async (asked) => {
      seen.rounds.add(seen.now);
      return seen.script(asked, seen.now);
    },
  };
  const sink = {
    replace(targets: readonly Target[], facts: LookupFacts = {}) {
      Object.assign(seen, { targets, facts, failure: null });
      seen.reports.push(seen.now);
    },
    change() {},
    fail(reason: string) {
      seen.failure = reason;
    },
  };
  create(world)(lookup, sink, stop.signal, { resolvers: [], last });
  return seen;
}
