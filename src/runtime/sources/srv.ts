// SPDX-License-Identifier: Apache-2.0
/**
 * Discovers endpoints from the SRV records of a name. Each target is a host name, whose addresses
 * are looked up separately. Targets of the best priority share the traffic by their weights; all
 * others are on standby.
 *
 * RFC 2782.
 */

import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameToText } from "../../dns/protocol/names.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import type { Source, Target } from "../../steering/discovery/types.ts";
import type { SrvLookup } from "../../steering/resource/listings.ts";
import { acceptDnsAnswer, type DnsWorld, realWorld, recordsFrom, watchDns } from "./dns-watch.ts";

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
      const answer = acceptDnsAnswer(
        records,
        await resolve({ name, type: Type.SRV, signal }),
        world.now(),
      );
      if (typeof answer === "string")
        return { targets: null, facts: {}, failure: answer, timing: [] };

      // The target "." means that there is no such service.
      const services = answer.rdatas.map(parseSrvRdata).filter(({ host }) => host !== ".");
      // Only plain host names are used, because the name goes into a Host header.
      const usable = services.filter(({ host }) => /^[\w.-]+$/.test(host));
      const unusableCount = services.length - usable.length;
      const facts = {
        ...(answer.isMissing && { missing: true as const }),
        ...(unusableCount > 0 && {
          warning: `${unusableCount} of its SRV targets are not host names`,
        }),
      };
      return {
        targets: servicesToTargets(usable, pattern),
        facts,
        failure: null,
        timing: [records],
      };
    });
  };
}

export const watchSrv = createSrvSource(realWorld);

function parseSrvRdata(rdata: Uint8Array): Service {
  const host = nameToText(lowerName(rdata.subarray(6)));
  return { priority: get16(rdata, 0), weight: get16(rdata, 2), port: get16(rdata, 4), host };
}

function servicesToTargets(
  services: readonly Service[],
  pattern: readonly string[],
): readonly Target[] {
  const sorted = services.toSorted(
    (a, b) => a.priority - b.priority || b.weight - a.weight || a.port - b.port,
  );
  const best = sorted[0];
  // DNS answers carry addresses without ports, so each host counts once.
  return [...Map.groupBy(sorted, ({ host }) => host).values()].map((hostServices) => {
    const { priority, weight, port, host } = hostServices[0]!;
    const labels = extractLabels(host, pattern);
    if (priority > best!.priority) labels["weight"] = "0";
    // Weight 0 is a small chance in SRV, but standby here. If all have 0, the source's own weight
    // applies.
    else if (best!.weight > 0) labels["weight"] = String(Math.max(1, weight));
    return { id: host.slice(0, -1), host, port, labels };
  });
}

/**
 * Extracts labels from a host name: `*.{pop}.example` takes `pop` from the second DNS label.
 * Returns none if the name does not match.
 */
function extractLabels(host: string, pattern: readonly string[]): Record<string, string> {
  const parts = host.slice(0, -1).split(".");
  if (parts.length !== pattern.length) return {};

  const labels: Record<string, string> = {};
  for (const [i, labelPattern] of pattern.entries()) {
    // Each `*` takes as much as it can, so `*-{pop}` gives the last part.
    const source = labelPattern.replaceAll("*", ".*").replace(/\{(\w+)\}/, "(?<$1>.+?)");
    const match = new RegExp(`^${source}$`).exec(parts[i]!);
    if (match === null) return {};
    Object.assign(labels, match.groups);
  }
  return labels;
}
