// SPDX-License-Identifier: Apache-2.0
/**
 * Sums up the endpoints and load of a POP in one state, such as "degraded". The map, the table and
 * the key figures all use it.
 */
import type { PopStatus } from "../../../state/documents/documents.ts";
import { percentText, type Tone } from "../parts/words.ts";

/** The worst first. */
export const POP_STATES = {
  down: { tone: "bad", title: "down" },
  full: { tone: "warn", title: "full" },
  degraded: { tone: "warn", title: "degraded" },
  unknown: { tone: "warn", title: "not confirmed" },
  drained: { tone: "warn", title: "drained" },
  up: { tone: "good", title: "up" },
  empty: { tone: "", title: "no endpoints" },
} as const satisfies Record<string, { tone: Tone; title: string }>;

export type PopState = keyof typeof POP_STATES;

export interface Pop extends PopStatus {
  readonly state: PopState;
}

const ORDER = Object.keys(POP_STATES);

export const rankPopState = (state: PopState): number => ORDER.indexOf(state);

export const isTrouble = (state: PopState): boolean => state !== "up" && state !== "empty";

/** Counts the endpoints that serve. Degraded ones still do. */
export const countServingEndpoints = ({ up, degraded }: PopStatus["endpoints"]): number =>
  up + degraded;

/**
 * `shedsClients` means that steering sends some of the POP's clients elsewhere to keep its load
 * below capacity. It then counts as full.
 */
export function derivePopState(
  { endpoints, fullRatio }: Pick<PopStatus, "endpoints" | "fullRatio">,
  shedsClients = false,
): PopState {
  const { total, degraded, down, draining, unknown } = endpoints;
  if (total === 0) return "empty";
  if (countServingEndpoints(endpoints) === 0) {
    if (draining > 0) return "drained";
    return unknown > 0 ? "unknown" : "down";
  }
  if (shedsClients || (fullRatio ?? 0) >= 1) return "full";
  return down + degraded > 0 ? "degraded" : "up";
}

/** Returns the text after the POP's name on the map; "" if it has no problem. */
export function stateText({ state, endpoints, fullRatio }: Pop): string {
  const lost = `${endpoints.down} of ${endpoints.total} down`;
  if (state === "full" && endpoints.down > 0) return `full, ${lost}`;
  if (state === "full" && (fullRatio ?? 0) >= 1) return `full, ${percentText(fullRatio!)}`;
  if (state === "degraded" && endpoints.down > 0) return lost;
  return isTrouble(state) ? POP_STATES[state].title : "";
}

/** Counts endpoints by state, such as `4 of 6 up, 2 down`. */
export function endpointsText({ total, up, ...others }: PopStatus["endpoints"]): string {
  const kinds = ["down", "degraded", "draining", "unknown"] as const;
  const rest = kinds
    .filter((kind) => others[kind] > 0)
    .map((kind) => `${others[kind]} ${kind === "unknown" ? "not confirmed" : kind}`);
  return total === 0 ? "none" : [`${up} of ${total} up`, ...rest].join(", ");
}

/**
 * Whether a POP has coordinates. An import from another server writes 0, 0 for one that has none.
 */
export const isPlaced = ({ latitude, longitude }: PopStatus): boolean =>
  latitude !== 0 || longitude !== 0;
