// SPDX-License-Identifier: Apache-2.0
/**
 * The state of one secondary zone, with the events and effects of its state machine. secondary.ts
 * has the transitions and explains the words.
 */

/** The timers of the SOA, in seconds. */
export interface SoaTimes {
  readonly refreshSecs: number;
  readonly retrySecs: number;
  readonly expireSecs: number;
}

export interface Secondary {
  /** The number of primaries. */
  readonly primaries: number;
  /** The serial of our version; null before the first transfer. */
  readonly serial: number | null;
  /** The timers of our version's SOA; null without data. */
  readonly times: SoaTimes | null;
  /**
   * When a primary last confirmed our version. Milliseconds of UNIX time, like all times that
   * follow.
   */
  readonly confirmedAt: number | null;
  /** When our version expires; null without data. */
  readonly expiresAt: number | null;
  /** When the next round begins. */
  readonly nextAt: number;
  /** The effect `expired` has been given, and no primary has confirmed the zone since. */
  readonly expired: boolean;
  /** The primary that last sent or confirmed the zone. Rounds begin with it. */
  readonly primary: number;
  /** Primaries that are still to be asked, in this order. */
  readonly queue: readonly number[];
  /** Primaries that have not answered the query for the SOA yet. */
  readonly asking: readonly number[];
  /** When the next of `queue` is asked, if no answer comes before. */
  readonly nextPrimaryAt: number;
  readonly transfer: RunningTransfer | null;
  /**
   * The result of the current or last round. `open`: no primary has confirmed our version yet.
   * `confirmed`: one has. `behind`: a primary has another version, and its transfer failed.
   */
  readonly outcome: "open" | "confirmed" | "behind";
  /** Rounds since the last confirmation. */
  readonly rounds: number;
  /** The whole zone is wanted, whatever its serial. */
  readonly wantsWhole: boolean;
  /**
   * Our version is unusable (the event `outdated`), so `wantsWhole` outlasts rounds that fail. An
   * operator's request is given up after one round.
   */
  readonly insists: boolean;
  readonly lastError: string | null;
}

export interface RunningTransfer {
  readonly primary: number;
  /** AXFR, not IXFR. */
  readonly whole: boolean;
  /** A transfer takes `wantsWhole` over when it begins, and gives it back if it fails. */
  readonly wasWholeWanted: boolean;
}

/** The version that a secondary has; all null for none. */
export type SecondaryData = Pick<Secondary, "serial" | "times" | "confirmedAt" | "expiresAt">;

/** The expire time that the server reports (RFC 7314); null if it reports none. */
export type SecsLeft = number | null;

/** The events of a secondary. */
export type SecondaryReport =
  | { readonly kind: "tick" }
  /** The primary has this serial. */
  | {
      readonly kind: "soa";
      readonly primary: number;
      readonly serial: number;
      readonly left?: SecsLeft;
    }
  /** The query for the SOA failed. */
  | { readonly kind: "no-soa"; readonly primary: number; readonly reason: string }
  /** A version has been received and kept. */
  | {
      readonly kind: "received";
      readonly serial: number;
      readonly times: SoaTimes;
      readonly left?: SecsLeft;
    }
  /** A transfer found nothing newer. */
  | { readonly kind: "current"; readonly left?: SecsLeft }
  /** The transfer failed. */
  | { readonly kind: "failed"; readonly reason: string }
  /** A NOTIFY, perhaps with a serial. `primary` is −1 if the sender is not one of our primaries. */
  | { readonly kind: "notified"; readonly primary: number; readonly serial: number | null }
  /** The operator requests a refresh; `whole` fetches the zone regardless of its serial. */
  | { readonly kind: "asked"; readonly whole: boolean }
  /**
   * Our copy of the zone was filtered in another way than the configuration now requires, so it
   * must be fetched whole.
   */
  | { readonly kind: "outdated" };

/** An event with the time, in milliseconds of UNIX time, and a random number in [0, 1). */
export type SecondaryEvent = SecondaryReport & { readonly now: number; readonly chance: number };

export type SecondaryEffect =
  | { readonly kind: "ask-soa"; readonly primary: number }
  /** `whole` is an AXFR, else an IXFR from the serial that we have. */
  | { readonly kind: "transfer"; readonly primary: number; readonly whole: boolean }
  /** Answer SERVFAIL for the zone; or answer from it again. */
  | { readonly kind: "expired" }
  | { readonly kind: "restored" };

export interface SecondaryStep {
  readonly secondary: Secondary;
  readonly effects: readonly SecondaryEffect[];
}

/** The time and the random number of an event. */
export type Moment = Pick<SecondaryEvent, "now" | "chance">;

/**
 * `kept` is the version that we already have: from before a restart, or from before the primaries
 * were changed.
 */
export function createSecondary(primaries: number, kept: SecondaryData): Secondary {
  return {
    primaries,
    serial: kept.serial,
    times: kept.times,
    confirmedAt: kept.confirmedAt,
    expiresAt: kept.expiresAt,
    // The first round is due at once, since the zone may have changed meanwhile.
    nextAt: 0,
    expired: false,
    primary: 0,
    queue: [],
    asking: [],
    nextPrimaryAt: 0,
    transfer: null,
    outcome: "open",
    rounds: 0,
    wantsWhole: false,
    insists: false,
    lastError: null,
  };
}

/**
 * What a secondary waits for. An SOA query that is still unanswered after another primary has
 * confirmed does not count.
 */
export function busyWith(state: Secondary): "nothing" | "soa" | "steps" | "whole" {
  if (state.transfer !== null) return state.transfer.whole ? "whole" : "steps";
  return state.asking.length > 0 && state.outcome === "open" ? "soa" : "nothing";
}
