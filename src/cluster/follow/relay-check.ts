// SPDX-License-Identifier: Apache-2.0
/**
 * Finds out whether a relay works, for a follower that had to leave its relays for the cluster.
 *
 * It uses a second connection, so the follower misses nothing while a relay is still out of order. A
 * relay that has just started sends what it has kept. So it works only when something comes that is newer than
 * what was here when the connection was opened.
 */
import type { NamedAddress } from "../../state/config/listen.ts";
import type { FollowLink, FollowLinkOptions } from "./link.ts";

/**
 * Between two checks; each time twice as long, and up to a half more or less. So the followers of a relay
 * that was restarted come back one after the other. Milliseconds.
 */
const PAUSE_MS = { min: 4000, max: 40_000 } as const;
/** The cluster publishes every second. Milliseconds. */
const CHECK_MS = 4000;

export interface RelayCheck {
  /** To be called often; `isAway`: the follower is connected to no relay, and wants one. */
  poll(isAway: boolean): void;
  close(): void;
}

export interface RelayCheckOptions {
  readonly relays: readonly NamedAddress[];
  /** Throws what is wrong with the certificate of this server. */
  readonly open: (
    relay: NamedAddress,
    handlers: Pick<FollowLinkOptions, "onFrame" | "onEnd">,
  ) => FollowLink;
  /** Gives what recognises messages that are newer than what is here now. */
  readonly newerThanNow: () => (frame: Parameters<FollowLinkOptions["onFrame"]>[0]) => boolean;
  /** The relay with this index works. */
  readonly onFound: (at: number) => void;
}

export function createRelayCheck(options: RelayCheckOptions): RelayCheck {
  const { relays, newerThanNow, onFound } = options;
  let link: FollowLink | null = null;
  let at = 0;
  let pauseMs: number = PAUSE_MS.min;
  /** When the next check begins, or the present one has failed; null while there is nothing to check. */
  let dueAt: number | null = null;
  const end = (): void => {
    const last = link;
    link = null;
    last?.close();
  };
  const wait = (): void => {
    end();
    dueAt = performance.now() + pauseMs * (0.5 + Math.random());
    pauseMs = Math.min(pauseMs * 2, PAUSE_MS.max);
  };
  const check = (): void => {
    at = (at + 1) % relays.length;
    dueAt = performance.now() + CHECK_MS;
    const isNewer = newerThanNow();
    const own: FollowLink = options.open(relays[at]!, {
      onFrame(frame) {
        if (link !== own || !isNewer(frame)) return;
        end();
        onFound(at);
      },
      onEnd: () => void (link === own && wait()),
    });
    link = own;
  };
  return {
    poll(isAway) {
      if (!isAway) {
        end();
        dueAt = null;
        pauseMs = PAUSE_MS.min;
      } else if (dueAt === null || (link !== null && performance.now() > dueAt)) wait();
      else if (link === null && performance.now() > dueAt) {
        try {
          check();
        } catch {
          // The connection to the cluster reports what is wrong with the certificate.
          wait();
        }
      }
    },
    close: end,
  };
}
