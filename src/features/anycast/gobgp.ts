// SPDX-License-Identifier: Apache-2.0
/**
 * Controls the BGP daemon GoBGP through its command `gobgp`. GoBGP's API changes with major
 * versions, while the command that is installed with the daemon always matches it.
 */
import type { AnycastConfig, AnycastPrefix } from "../../state/config/node/anycast.ts";
import { type Route, type Run, summarizeAnnounced } from "./daemon.ts";

/**
 * Fields of `gobgp global rib --json` that only a path learned from a peer has: two of version 3,
 * and two of version 4.
 */
const PEER_FIELDS = ["neighbor-ip", "source-id", "peer-address", "peer-id"] as const;
type Path = Partial<Record<(typeof PEER_FIELDS)[number], string>>;

/** Each poll starts a process for each prefix. Milliseconds. */
const POLL_MS = 2000;

export function createGobgp(
  { api, prefixes, nextHopV6 }: Pick<AnycastConfig, "api" | "prefixes" | "nextHopV6">,
  run: Run,
): Route {
  const rib = ["--host", api.address, "--port", String(api.port), "global", "rib"];
  const runRibCommand = (verb: string, { family, text }: AnycastPrefix): Promise<string> => {
    const hasNextHop = verb === "add" && family === 6 && nextHopV6 !== undefined;
    const nextHop = hasNextHop ? ["nexthop", nextHopV6] : [];
    return run("gobgp", [...rib, verb, "--address-family", `ipv${family}`, text, ...nextHop]);
  };

  return {
    pollMs: POLL_MS,
    async read() {
      const outputs = await Promise.all(prefixes.map((prefix) => runRibCommand("--json", prefix)));
      return summarizeAnnounced(outputs.map((text, i) => hasOwnPath(text, prefixes[i]!.text)));
    },
    async set(announced) {
      for (const prefix of prefixes) await runRibCommand(announced ? "add" : "del", prefix);
    },
  };
}

/**
 * Whether the daemon originates the prefix itself. It may also have learned paths to it from other
 * sites.
 */
export function hasOwnPath(text: string, prefix: string): boolean {
  const paths = (JSON.parse(text) as Record<string, readonly Path[]>)[prefix] ?? [];
  return paths.some((path) => PEER_FIELDS.every((field) => !path[field]));
}
