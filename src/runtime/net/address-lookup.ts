// SPDX-License-Identifier: Apache-2.0
/**
 * Resolves the names of other servers, with a cache: thousands of zones mostly share a few names.
 *
 * It uses c-ares and not getaddrinfo, whose few threads also write the files of this process.
 */
import type { Resolver } from "node:dns/promises";
import { parseServer, type ServerAddress } from "../../steering/resource/server-address.ts";

export interface AddressLookup {
  /** IPv4 and IPv6 addresses; none if the lookup fails. Without `resolvers` those of the system are asked. */
  addressesOf(name: string, resolvers: readonly string[]): Promise<readonly string[]>;
  /** Lookups under way never end. */
  close(): void;
}

/** How long a result is kept, whatever its TTL. The lower limit also holds for failures. */
const KEPT_SECS = { min: 5, max: 3600 } as const;
const NAMES_KEPT_MAX = 10_000;
/** More lookups wait for their turn, so that a start with many zones does not flood the resolver. */
const RUNNING_MAX = 64;
const PATIENCE = { timeout: 2000, tries: 3 } as const;

interface Entry {
  readonly hosts: Promise<readonly string[]>;
  /** By `now`; infinite while the lookup runs. */
  until: number;
}

export function createAddressLookup(now = () => performance.now()): AddressLookup {
  const cache = new Map<string, Entry>();
  const running = new Set<Resolver>();
  const waiting = new Set<() => void>();
  let places = RUNNING_MAX;
  let isClosed = false;

  const resolve = async (name: string, resolvers: readonly string[]) => {
    if (places > 0) places -= 1;
    else await new Promise<void>((begin) => waiting.add(begin));
    // A new one each time, so that a changed resolv.conf is seen.
    const resolver = new (process.getBuiltinModule("node:dns").promises.Resolver)(PATIENCE);
    if (resolvers.length > 0) resolver.setServers(resolvers.map(serverText));
    running.add(resolver);
    const results = await Promise.allSettled([
      resolver.resolve4(name, { ttl: true }),
      resolver.resolve6(name, { ttl: true }),
    ]);
    running.delete(resolver);
    if (isClosed) return new Promise<never>(() => {});
    const [next] = waiting;
    if (next === undefined) places += 1;
    else if (waiting.delete(next)) next();
    return results.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  };

  return {
    addressesOf(name, resolvers) {
      const key = `${name} ${resolvers}`;
      const known = cache.get(key);
      if (known !== undefined && known.until > now()) return known.hosts;
      const hosts = resolve(name, resolvers).then((records) => {
        const ttl = records.length === 0 ? 0 : Math.min(...records.map((one) => one.ttl));
        entry.until = now() + 1000 * Math.min(Math.max(ttl, KEPT_SECS.min), KEPT_SECS.max);
        return records.map(({ address }) => address);
      });
      const entry: Entry = { hosts, until: Number.POSITIVE_INFINITY };
      if (cache.size >= NAMES_KEPT_MAX) cache.clear();
      cache.set(key, entry);
      return hosts;
    },
    close() {
      isClosed = true;
      for (const resolver of running) resolver.cancel();
    },
  };
}

function serverText(text: string): string {
  const { host, port } = parseServer(text, 53) as ServerAddress;
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}
