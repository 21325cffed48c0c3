// SPDX-License-Identifier: Apache-2.0
/**
 * Measures the fraction of recent UDP queries that XDP answered in the kernel, and explains why if
 * that fraction is near zero.
 */

/** Counters since the start. */
export interface XdpCounts {
  readonly answers: number;
  /** Queries that XDP passed on to the sockets, by reason. */
  readonly passed: Readonly<Record<string, number>>;
  /** UDP queries that have reached the sockets, also from interfaces without the program. */
  readonly socketQueries: number;
}

/** The counters are sampled at this interval, so "recent" covers one to two windows. */
const WINDOW_MS = 60_000;
/** A smaller fraction counts as near zero. */
const PART_MIN = 0.05;
const PASSED_MIN = 100;
/**
 * Queries that must have bypassed the program before this is reported. It is more than local health
 * checks send, which never cross an interface.
 */
const UNSEEN_MIN = { base: 2000, perAddress: 150 };

const REMEDIES: Readonly<Record<string, string>> = {
  route:
    "the route back leaves on another interface, or is not known; see `ip route get` and node.xdp.replyTo",
  frame: "the packets have two VLAN tags, or an unknown VLAN or hardware address",
  room: "the network driver leaves no room in the frames for the answers",
  settings:
    "XDP answers no EDNS queries while node.reportAgent is set, or while the server answers from its saved table",
};

export class RecentXdp {
  readonly #read: () => XdpCounts;
  #older: XdpCounts | null = null;
  #newer: XdpCounts | null = null;
  #nextSampleAtMs = 0;

  constructor(read: () => XdpCounts) {
    this.#read = read;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextSampleAtMs) return;
    const counts = this.#read();
    this.#older = this.#newer ?? counts;
    this.#newer = counts;
    this.#nextSampleAtMs = nowMs + WINDOW_MS;
  }

  /** Returns the fraction, from 0 to 1; null without queries. */
  part(): number | null {
    const { answers, socketQueries } = this.#recent();
    return answers + socketQueries === 0 ? null : answers / (answers + socketQueries);
  }

  /** Returns the likely cause if the fraction is near zero, and otherwise nothing. */
  explain(listenAddresses: number): string[] {
    if ((this.part() ?? 1) >= PART_MIN) return [];

    const { answers, passed, socketQueries } = this.#recent();
    const [reason, count] = Object.entries(passed).sort((a, b) => b[1] - a[1])[0]!;
    const unseen = Object.values(passed).reduce((rest, more) => rest - more, socketQueries);
    const summary = `XDP answered ${answers} of the last ${answers + socketQueries} UDP queries`;
    if (unseen >= UNSEEN_MIN.base + UNSEEN_MIN.perAddress * listenAddresses && unseen > count) {
      return [`${summary}; most came on an interface that is not in node.xdp.interfaces`];
    }

    if (count < PASSED_MIN) return [];
    const remedy = reason in REMEDIES ? `: ${REMEDIES[reason]}` : "";
    return [`${summary}; it left ${count} to the UDP threads for the reason "${reason}"${remedy}`];
  }

  #recent(): XdpCounts {
    const current = this.#read();
    const before = this.#older ?? current;
    const passed = Object.entries(current.passed).map(([reason, count]) => [
      reason,
      count - before.passed[reason]!,
    ]);
    return {
      answers: current.answers - before.answers,
      passed: Object.fromEntries(passed),
      socketQueries: current.socketQueries - before.socketQueries,
    };
  }
}
