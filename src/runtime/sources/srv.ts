// SPDX-License-Identifier: Apache-2.0
/**
 * Watches the SRV records of a name. Each target is a host name, whose addresses are looked up in turn.
 * Targets of the best priority share by their weights; all others are on standby.
 *
 * RFC 2782.
 */

import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameToText } from "../../dns/protocol/names.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import type { Source, Target } from "../../steering/discovery/types.ts";
import type { SrvLookup } from "../../steering/resource/listings.ts";
import { believe, type DnsWorld, realWorld, recordsFrom, watchDns } from "./dns-watch.ts";

interface Service {
  readonly priority: number;
  readonly weight: number;
  readonly port: number;
  readonly host: string;
}

export function createSrvSource(world: DnsWorld): Source<SrvLookup> {
  return ({ name, pattern }, sink, signal, context) => {
    const records = recordsFrom(context.last);
    watchDns(world, context, sink, signal, async (resolve) => {
      const answer = believe(records, await resolve({ name, type: Type.SRV, signal }), world.now());
      if (typeof answer === "string")
        return { targets: null, facts: {}, failure: answer, timing: [] };
      // The target "." says that there is no such service.
      const all = answer.rdatas.map(serviceOf).filter(({ host }) => host !== ".");
      // The name goes into a Host header.
      const usable = all.filter(({ host }) => /^[\w.-]+$/.test(host));
      const odd = all.length - usable.length;
      const facts = {
        ...(answer.isMissing && { missing: true as const }),
        ...(odd > 0 && { warning: `${odd} of its SRV targets are not host names` }),
      };
      return { targets: targetsOf(usable, pattern), facts, failure: null, timing: [records] };
    });
  };
}

export const watchSrv = createSrvSource(realWorld);

function serviceOf(rdata: Uint8Array): Service {
  const host = nameToText(lowerName(rdata.subarray(6)));
  return { priority: get16(rdata, 0), weight: get16(rdata, 2), port: get16(rdata, 4), host };
}

function targetsOf(services: readonly Service[], pattern: readonly string[]): readonly Target[] {
  const sorted = services.toSorted(
    (a, b) => a.priority - b.priority || b.weight - a.weight || a.port - b.port,
  );
  const first = sorted[0];
  // An answer has addresses and no ports, so a host counts once.
  return [...Map.groupBy(sorted, ({ host }) => host).values()].map((same) => {
    const { priority, weight, port, host } = same[0]!;
    const labels = labelsOf(host, pattern);
    if (priority > first!.priority) labels["weight"] = "0";
    // 0 is a small chance in SRV, but standby here. If all have 0, the weight of the source counts.
    else if (first!.weight > 0) labels["weight"] = String(Math.max(1, weight));
    return { id: host.slice(0, -1), host, port, labels };
  });
}

/** `*.{pop}.example` takes `pop` from the second label. None if the name has another form. */
function labelsOf(host: string, pattern: readonly string[]): Record<string, string> {
  const parts = host.slice(0, -1).split(".");
  if (parts.length !== pattern.length) return {};
  const labels: Record<string, string> = {};
  for (const [i, wanted] of pattern.entries()) {
    // Each `*` takes as much as it can, so `*-{pop}` gives the last part.
    const source = wanted.replaceAll("*", ".*").replace(/\{(\w+)\}/, "(?<$1>.+?)");
    const found = new RegExp(`^${source}$`).exec(parts[i]!);
    if (found === null) return {};
    Object.assign(labels, found.groups);
  }
  return labels;
}
