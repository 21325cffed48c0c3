// SPDX-License-Identifier: Apache-2.0
/** Finds the servers of a zone's parent by the system's resolver. Zones with the same parent share a lookup. */
import { Resolver } from "node:dns/promises";
import { nameFromText, nameToText, parentName } from "../../../dns/protocol/names.ts";
import { createAddressLookup } from "../../../runtime/net/address-lookup.ts";
import type { ServerAddress } from "../../../steering/resource/server-address.ts";

export interface NamedServer {
  readonly name: string;
  /** In the order of trial. */
  readonly addresses: readonly ServerAddress[];
}

export interface ParentServers {
  /** A text says why they are not known. */
  find(apex: string): Promise<readonly NamedServer[] | string>;
  close(): void;
}

/** No parent on the Internet delegates these (RFC 6761, 6762, 8375, 9476). */
const RESERVED =
  /(?:^|\.)(?:test|example|invalid|localhost|local|internal|alt|home\.arpa|example\.(?:com|net|org))\.$/;
const SERVERS_MAX = 20;
const NAMES_KEPT_MAX = 10_000;
/** Milliseconds. */
const KEPT_MS = { found: 600_000, failed: 10_000 } as const;
const LOOKUP_MS = 3000;

/** If `resolvers` gives none, those of the system are asked. `port`: of the servers that are found. */
export function createParentServers(
  resolvers: () => readonly string[] = () => [],
  port = 53,
): ParentServers {
  const addresses = createAddressLookup();
  const running = new Set<Resolver>();
  const known = new Map<string, { found: Promise<NamedServer[] | string | null>; until: number }>();
  /** While the resolver is silent, no other parent waits for it. */
  let silentUntil = 0;

  /** Null if the name is no zone. */
  const lookUp = async (
    zone: string,
    resolver: Resolver,
  ): Promise<NamedServer[] | string | null> => {
    try {
      if (resolvers().length > 0) resolver.setServers(resolvers());
      const names = (await resolver.resolveNs(zone)).sort().slice(0, SERVERS_MAX);
      return names.length === 0 ? null : await Promise.all(names.map(serverOf));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENODATA" || code === "ENOTFOUND") return null;
      if (code === "ECANCELLED") silentUntil = performance.now() + KEPT_MS.failed;
      return unknownText(zone);
    }
  };
  const serverOf = async (name: string): Promise<NamedServer> => {
    const hosts = await addresses.addressesOf(name, resolvers());
    // One of each family: this machine may have only one.
    const firsts = [false, true].flatMap((v6) => hosts.find((h) => h.includes(":") === v6) ?? []);
    return { name, addresses: firsts.map((host) => ({ host, port })) };
  };
  const serversOf = (zone: string): Promise<NamedServer[] | string | null> => {
    const kept = known.get(zone);
    if (kept !== undefined && performance.now() < kept.until) return kept.found;
    if (performance.now() < silentUntil) return Promise.resolve(unknownText(zone));
    const resolver = new Resolver({ timeout: 1000, tries: 3 });
    const late = Promise.withResolvers<string>();
    const timer = setTimeout(late.resolve, LOOKUP_MS, unknownText(zone)).unref();
    running.add(resolver);
    const found = Promise.race([lookUp(zone, resolver), late.promise]).then((result) => {
      clearTimeout(timer);
      running.delete(resolver);
      resolver.cancel();
      const isWhole = typeof result !== "string" && result?.every((one) => one.addresses.length);
      entry.until = performance.now() + (isWhole ? KEPT_MS.found : KEPT_MS.failed);
      return result;
    });
    const entry = { found, until: Number.POSITIVE_INFINITY };
    if (known.size >= NAMES_KEPT_MAX) known.clear();
    known.set(zone, entry);
    return found;
  };
  return {
    async find(apex) {
      if (RESERVED.test(apex)) return "the name is reserved, so its parent is not looked up";
      for (let at = parentName(nameFromText(apex)!); at !== null; at = parentName(at)) {
        const found = await serversOf(nameToText(at));
        if (found !== null) return found;
      }
      return "the zone has no parent";
    },
    close() {
      addresses.close();
      for (const resolver of running) resolver.cancel();
    },
  };
}

const unknownText = (zone: string): string => `the resolver does not give the servers of ${zone}`;
