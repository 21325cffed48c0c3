// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a follower connected to one of its sources: first the nearby relays, then the servers of
 * the cluster. Each follower starts at a random one, which spreads the load.
 *
 * If a server publishes nothing new for SILENT_MS, the follower switches to the next one even
 * though the connection works, because that server may itself be cut off from the cluster. If all
 * are silent, the cluster has no leader, and the follower waits longer in each round.
 */

import type { SecureContext } from "node:tls";
import { computeBackoff } from "../../base/common/backoff.ts";
import type { NamedAddress } from "../../state/config/listen.ts";
import { type FollowLink, type FollowLinkOptions, openFollowLink } from "./link.ts";
import { createRelayCheck, type RelayCheckOptions } from "./relay-check.ts";

/** How long a server may send no updates. It doubles with each round through all servers. */
const SILENT_MS = { min: 3000, max: 48_000 } as const;
/** The pause before the next server is tried after a failed connection. It doubles each time. */
const RECONNECT_MS = { min: 100, max: 3200 } as const;
const POLL_MS = 250;
/** A longer gap between two polls means that this thread has stalled. It then gets as long to read what has arrived. */
const STALL_MS = 1000;

export interface Sources {
  /** The connection in use; null if there is none at the moment. */
  link(): FollowLink | null;
  /** Reports that the current server has delivered something new. */
  alive(): void;
  close(): void;
}

export interface SourcesOptions
  extends Pick<FollowLinkOptions, "name" | "onFrame" | "ownTrouble" | "roster">,
    Pick<RelayCheckOptions, "newerThanNow"> {
  readonly relays: readonly NamedAddress[];
  /** The servers of the cluster. Read again for each connection: voters join and leave. */
  readonly follow: readonly NamedAddress[];
  /** The index of the cluster state that this server has. */
  readonly index: () => number;
  /** Throws if the certificate of this server is unusable. */
  readonly context: () => SecureContext;
  /** Called with the reason when no server sends updates, and with "" when they resume. */
  readonly onTrouble: (text: string) => void;
}

export function openSources(options: SourcesOptions): Sources {
  let { follow } = options;
  let candidates = [...rotateRandomly(options.relays), ...rotateRandomly(follow)];
  // The index in `candidates` of the server in use.
  let current = 0;
  let link: FollowLink | null = null;
  let timer: NodeJS.Timeout | null = null;
  let updatedAt = performance.now();
  // Both are counted since the last update.
  let failures = 0;
  let round = 1;
  const reportTrouble = skipRepeats(options.onTrouble);
  /** Why each server was left since the last update, by name. */
  const reasons = new Map<string, string>();

  const disconnect = (): void => {
    const last = link;
    link = null;
    last?.close();
    if (timer !== null) clearTimeout(timer);
  };

  const switchTo = (next: number, afterMs: number): void => {
    disconnect();
    current = next;
    timer = setTimeout(open, afterMs);
  };

  const leave = (reason: string, afterMs: number): void => {
    const next = (current + 1) % candidates.length;
    reasons.set(candidates[current]!.name, reason);
    if (next === 0) reportTrouble(describeTrouble(candidates, reasons));
    switchTo(next, afterMs);
  };

  // Leaves a server whose connection has failed. The pause varies by ±50 %, so that followers do
  // not return all at once.
  const fail = (reason: string): void => {
    failures += 1;
    leave(reason, computeBackoff(failures, RECONNECT_MS) * (0.5 + Math.random()));
  };

  const openLink = createLinkOpener(options);
  const open = (): void => {
    // The voters have changed. The relays keep their places at the start of the list.
    if (options.follow !== follow) {
      ({ follow } = options);
      candidates = [...candidates.slice(0, options.relays.length), ...rotateRandomly(follow)];
      current %= candidates.length;
    }

    updatedAt = performance.now();
    try {
      const opened: FollowLink = openLink(candidates[current]!, {
        onFrame: (frame) => void (link === opened && options.onFrame(frame)),
        onEnd: (reason) => void (link === opened && fail(reason || "it has ended the connection")),
      });
      link = opened;
    } catch (error) {
      fail((error as Error).message);
    }
  };

  const relayCheck = createRelayCheck({
    relays: candidates.slice(0, options.relays.length),
    open: openLink,
    newerThanNow: options.newerThanNow,
    onFound: (relay) => switchTo(relay, 0),
  });

  const isCatchingUp = watchStalls();
  const pollTimer = setInterval(() => {
    relayCheck.poll(options.relays.length > 0 && current >= options.relays.length);
    if (isCatchingUp(updatedAt)) return;
    if (link === null || performance.now() - updatedAt <= computeBackoff(round, SILENT_MS)) return;

    // The last candidate is silent too, so the next round waits twice as long.
    if (current === candidates.length - 1) round += 1;
    leave("it sends no updates", 0);
  }, POLL_MS);

  open();
  return {
    link: () => (link?.isOpen() ? link : null),
    alive() {
      updatedAt = performance.now();
      failures = 0;
      round = 1;
      reasons.clear();
      reportTrouble("");
    },
    close() {
      clearInterval(pollTimer);
      relayCheck.close();
      disconnect();
    },
  };
}

/**
 * Returns a check for each poll: whether updates may still be unread after a stall of this thread. Timers run before
 * sockets are read, so a follower that was paused would otherwise leave a healthy server. Only the first stall since
 * the last update counts, so that an overloaded follower still leaves a silent one.
 */
function watchStalls(): (updatedAt: number) => boolean {
  let polledAt = performance.now();
  let resumedAt = Number.NEGATIVE_INFINITY;
  return (updatedAt) => {
    const now = performance.now();
    if (now - polledAt > STALL_MS && resumedAt < updatedAt) resumedAt = now;
    polledAt = now;
    return now - resumedAt < STALL_MS;
  };
}

/**
 * Lists the reason for each server, because they may differ: a server that was itself removed is
 * merely silent, while the others refuse.
 */
function describeTrouble(
  candidates: readonly NamedAddress[],
  reasons: ReadonlyMap<string, string>,
): string {
  const names = candidates.map(({ name }) => name).filter((name) => reasons.has(name));
  const byReason = Map.groupBy(names.sort(), (name) => reasons.get(name));
  const parts = Array.from(byReason, ([reason, servers]) => `${servers.join(", ")}: ${reason}`);
  return `no server of the cluster sends updates; ${parts.join("; ")}`;
}

function createLinkOpener({
  name,
  ownTrouble,
  index,
  context,
  roster,
}: SourcesOptions): RelayCheckOptions["open"] {
  return (server, handlers) => {
    const linkOptions = { name, index: index(), context: context(), ownTrouble, roster };
    return openFollowLink(server, { ...linkOptions, ...handlers });
  };
}

function skipRepeats(act: (text: string) => void): (text: string) => void {
  let last = "";
  return (text) => {
    if (text !== last) act(text);
    last = text;
  };
}

function rotateRandomly(list: readonly NamedAddress[]): readonly NamedAddress[] {
  const first = Math.floor(Math.random() * list.length);
  return [...list.slice(first), ...list.slice(0, first)];
}
