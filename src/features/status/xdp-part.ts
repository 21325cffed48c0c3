// SPDX-License-Identifier: Apache-2.0
/** The part of the recent UDP queries that was answered at XDP, and why if it is near zero. */

/** Since the start. */
export interface XdpCounts {
  readonly answers: number;
  /** By reason. */
  readonly passed: Readonly<Record<string, number>>;
  /** UDP queries that have reached the sockets, also from interfaces without the program. */
  readonly socketQueries: number;
}

/** "Recent" is between one and two of these. */
const WINDOW_MS = 60_000;
const PART_MIN = 0.05;
const PASSED_MIN = 100;
/** More than the health checks on the machine itself send, which never cross an interface. */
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
  #turnsAt = 0;

  constructor(read: () => XdpCounts) {
    this.#read = read;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#turnsAt) return;
    const counts = this.#read();
    this.#older = this.#newer ?? counts;
    this.#newer = counts;
    this.#turnsAt = nowMs + WINDOW_MS;
  }

  /** Of 1; null without queries. */
  part(): number | null {
    const { answers, socketQueries } = this.#recent();
    return answers + socketQueries === 0 ? null : answers / (answers + socketQueries);
  }

  /** Empty unless the part is near zero. */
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
    const now = this.#read();
    const before = this.#older ?? now;
    const passed = Object.entries(now.passed).map(([reason, count]) => [
      reason,
      count - before.passed[reason]!,
    ]);
    return {
      answers: now.answers - before.answers,
      passed: Object.fromEntries(passed),
      socketQueries: now.socketQueries - before.socketQueries,
    };
  }
}
