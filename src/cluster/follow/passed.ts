// SPDX-License-Identifier: Apache-2.0
/**
 * Forwards changes from a follower, which cannot make them itself, to its cluster: requests to the
 * API, and DNS UPDATE (RFC 2136 §6). A `Line` carries each kind between the thread that handles it
 * and the cluster thread.
 *
 * Invariants
 *   P1  The certificate of a follower authorizes no change. The server of the cluster checks the
 *       client's token or TSIG signature, as if the request had come from the address of the
 *       follower's connection.
 *   P2  A follower that cannot forward a change refuses it like any other change.
 */
import { type Line, openLine } from "../signed/line.ts";

export interface PassedRequest {
  readonly kind: "request";
  /** Id of the route. */
  readonly operation: string;
  readonly token: string;
  /** Parameters, body and conditions, as JSON. */
  readonly text: string;
}

export interface PassedUpdate {
  readonly kind: "update";
  /** The message with its TSIG signature. The result is the signed reply. */
  readonly octets: Uint8Array;
}

export type Passed = PassedRequest | PassedUpdate;
/**
 * A forwarded change as the cluster receives it. `from` is the address and `follower` the
 * certificate name of the follower, or of its relay.
 */
export type Arrived<T extends Passed = Passed> = T & {
  readonly from: string;
  readonly follower: string;
};
export type PassOn = (change: Arrived) => Promise<unknown>;

export function isPassed(question: { readonly kind: string }): question is Passed {
  return question.kind === "request" || question.kind === "update";
}

/**
 * Opens the end of the line in the thread that handles this kind of change. A follower sends
 * changes over it, and a server of the cluster answers them.
 */
export function openPassedLine<T extends Passed>(
  stateFolder: string,
  kind: T["kind"],
  answer: (change: Arrived<T>) => Promise<unknown>,
): Line<T> {
  return openLine<T, Arrived<T>>(stateFolder, answer, `passed ${kind}s`);
}

/**
 * Opens the ends of both lines in the cluster thread. On a follower, `upward` sends a change to the
 * server that it follows.
 */
export function openPassing(
  stateFolder: string,
  upward: (change: Passed) => Promise<unknown> = () =>
    Promise.reject(new Error("this server is not a follower")),
): { readonly handle: PassOn; close(): void } {
  const open = (kind: Passed["kind"]) => openPassedLine<Passed>(stateFolder, kind, upward);
  const lines = { request: open("request"), update: open("update") };
  return {
    handle: (change) => lines[change.kind].ask(change),
    close() {
      for (const line of Object.values(lines)) line.close();
    },
  };
}
