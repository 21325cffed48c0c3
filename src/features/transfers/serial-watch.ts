// SPDX-License-Identifier: Apache-2.0
/**
 * Watches whether the notified secondaries have our serials, and reports that to the control thread.
 * It asks them, because an acknowledged NOTIFY does not mean that a transfer has followed. For one
 * that answers no query, transfer-signs.ts finds what it has transferred.
 * src/serving/transfer/serial-checks.ts plans the queries and judges the answers.
 *
 * Nothing is saved: after a start all zones are checked again. A follower checks none, because the
 * voters have the same secondaries, and hundreds of followers would use up their connections.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { TsigKey } from "../../dns/protocol/tsig.ts";
import type { CheckedSerial, SecondarySummary } from "../../runtime/dataplane/transfer-link.ts";
import type { TransferContext, WantedChanges } from "../../runtime/threads/transfer/context.ts";
import type { SentSerials } from "../../serving/transfer/sent-serials.ts";
import {
  answersNoQuery,
  type CheckedSecondary,
  findDueCheck,
  PAUSES_MS,
  recordFinding,
  type SerialCheck,
  SerialChecks,
} from "../../serving/transfer/serial-checks.ts";
import { isCatalog } from "../../steering/resource/query-rules.ts";
import { notifiesServers } from "../../steering/resource/roles.ts";
import type { Notifier } from "./notifier.ts";
import { type AskSerial, chooseWorstFinding, createSerialQuery } from "./serial-query.ts";
import { TransferSigns } from "./transfer-signs.ts";

const TICK_MS = 1000;
/** The zones that one secondary is asked for in a tick, one after the other. 100,000 take 33 minutes. */
const CHECKS_PER_TICK = 50;
/** The secondaries that are asked at the same time. */
const RUNNING_MAX = 16;
/** The zones whose secondaries are looked up in a tick. */
const LISTINGS_PER_TICK = 1000;
/** The secondaries in a report, the worst first. With `notifyNs`, each zone may have its own. */
const REPORTED_MAX = 100;
const EXAMPLES_MAX = 3;

interface Dependencies {
  readonly notifier: Pick<Notifier, "listSecondaries" | "findRemote" | "outcomeOf" | "notify">;
  readonly sentSerials: SentSerials;
  /** The serial that is served; null if the zone has had no data yet. */
  serialOf(apex: string): number | null;
  keyOfId(id: string): TsigKey | null;
}

export class SerialWatch {
  readonly #context: TransferContext;
  readonly #dependencies: Dependencies;
  readonly #askSerial: AskSerial;
  readonly #signs: TransferSigns;
  readonly #checks = new SerialChecks();
  /** The zones whose secondaries are to be looked up. */
  readonly #unlisted = new Set<string>();
  /** When those of each zone with `notifyNs` were last looked up, since addresses change. The oldest first. */
  readonly #listedAt = new Map<string, number>();
  readonly #running = new Map<CheckedSecondary, AbortController>();
  /** Null if the control thread may lack the last report. */
  #reported: readonly SecondarySummary[] | null = null;
  #timer: NodeJS.Timeout | undefined;

  constructor(context: TransferContext, dependencies: Dependencies) {
    this.#context = context;
    this.#dependencies = dependencies;
    this.#askSerial = createSerialQuery(dependencies.keyOfId);
    this.#signs = new TransferSigns(context, dependencies.sentSerials, readClock);
  }

  /** Applies a change of the configuration. */
  wanted({ removed, put, isWhole }: WantedChanges): void {
    for (const apex of removed) this.#signs.forget(apex);
    if (this.#context.isFollower) return;
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref();
    if (isWhole) this.#reported = null;

    for (const apex of removed) this.#checks.setSecondaries(apex, new Map(), readClock());
    for (const { apex } of put) this.#queueListing(apex);
  }

  /** Notes that a zone has a new serial, or its first. */
  changed(apex: string, isFirst: boolean): void {
    if (this.#context.isFollower) return;
    if (!isFirst) this.#signs.noteChange(apex);
    this.#checks.noteChange(apex, readClock());
    this.#queueListing(apex);
  }

  resultsOf(apex: string): CheckedSerial[] {
    return this.#checks.listOfZone(apex).map((check) => {
      const isWaiting = check.state === "new" || check.state === "changed";
      // `at` is on the monotonic clock, and is converted to UNIX time.
      const askedAtMs = isWaiting ? null : Date.now() - (readClock() - check.at);
      return { ...describeCheck(check), name: check.secondary.name, askedAtMs };
    });
  }

  close(): void {
    clearInterval(this.#timer);
    for (const controller of this.#running.values()) controller.abort();
  }

  #queueListing(apex: string): void {
    const zone = this.#context.zoneOf(apex);
    const notifies = zone !== undefined && notifiesServers(zone.transfer);
    if (notifies || this.#checks.listOfZone(apex).length > 0) this.#unlisted.add(apex);
  }

  #tick(): void {
    const now = readClock();
    for (const [apex, listedAt] of this.#listedAt) {
      if (listedAt + PAUSES_MS.current > now) break;
      this.#listedAt.delete(apex);
      this.#unlisted.add(apex);
    }
    for (const apex of this.#unlisted.values().take(LISTINGS_PER_TICK)) {
      this.#unlisted.delete(apex);
      void this.#listSecondaries(apex);
    }

    const { secondaries } = this.#checks;
    for (const secondary of [...secondaries.values()]) {
      if (this.#running.size === RUNNING_MAX) break;
      if (this.#running.has(secondary) || findDueCheck(secondary, now) === undefined) continue;
      // It moves to the end, so that silent secondaries cannot keep the others from their turn.
      secondaries.delete(secondary.name);
      secondaries.set(secondary.name, secondary);
      void this.#runDueChecks(secondary);
    }

    const list = summarizeSecondaries(secondaries.values());
    if (!sameValue(list, this.#reported)) this.#context.report({ kind: "serials-checked", list });
    this.#reported = list;
  }

  async #listSecondaries(apex: string): Promise<void> {
    const { notifier, serialOf } = this.#dependencies;
    const secondaries = await notifier.listSecondaries(apex);
    this.#checks.setSecondaries(
      apex,
      serialOf(apex) === null ? new Map() : secondaries,
      readClock(),
    );

    this.#listedAt.delete(apex);
    if (this.#context.zoneOf(apex)?.transfer.notifyNs) this.#listedAt.set(apex, readClock());
  }

  async #runDueChecks(secondary: CheckedSecondary): Promise<void> {
    const controller = new AbortController();
    const endAt = readClock() + TICK_MS;
    this.#running.set(secondary, controller);
    try {
      for (let count = 0; count < CHECKS_PER_TICK && readClock() < endAt; count += 1) {
        const check = findDueCheck(secondary, readClock());
        if (check === undefined || controller.signal.aborted) break;
        await this.#runCheck(check, controller.signal);
      }
    } finally {
      this.#running.delete(secondary);
    }
  }

  async #runCheck(check: SerialCheck, signal: AbortSignal): Promise<void> {
    const { notifier, serialOf } = this.#dependencies;
    const { apex, remotes: ids } = check;
    const remotes = ids.flatMap((id) => notifier.findRemote(id) ?? []);
    const findings = await Promise.all(
      remotes.map((remote) => this.#askSerial(remote, apex, signal)),
    );
    const [zone, ours] = [this.#context.zoneOf(apex), serialOf(apex)];
    if (signal.aborted || zone === undefined || ours === null || findings.length === 0)
      return this.#checks.remove(check);

    const finding = chooseWorstFinding(findings, ours);
    const notify = notifier.outcomeOf(apex, ids);
    const transferred = answersNoQuery(check, finding)
      ? await this.#signs.findTransferred(check, this.#listForeignHosts(check), ours)
      : undefined;
    recordFinding(check, finding, { ours, notify, transferred, now: readClock() });

    // Consumers usually refuse queries for a catalog, so that is worth no notice.
    if (check.state === "unknown" && isCatalog(zone.transfer)) this.#checks.remove(check);
    // Only NOTIFY can show that this one has the zone. It may have been added, or got the zone, after the last.
    const needsNotify = check.state === "late" && finding.isUnreadable && notify === "none";
    if (needsNotify) notifier.notify(apex, ours, ids);
  }

  /** The addresses of the zone's other secondaries, without those that this one has too. */
  #listForeignHosts(check: SerialCheck): Set<string> {
    const { notifier } = this.#dependencies;
    const listHosts = (ids: readonly string[]): string[] =>
      ids.flatMap((id) => notifier.findRemote(id)?.addresses ?? []).map(({ host }) => host);
    const { notify = [] } = this.#context.zoneOf(check.apex)?.transfer ?? {};
    const checked = this.#checks.listOfZone(check.apex).flatMap(({ remotes }) => remotes);
    const own = listHosts(check.remotes);
    return new Set(listHosts([...notify, ...checked]).filter((host) => !own.includes(host)));
  }
}

/** Whole milliseconds take less memory in each check than fractions. */
const readClock = (): number => Math.round(performance.now());

function describeCheck({ state, serial, error }: SerialCheck) {
  return {
    state: state === "new" || state === "changed" ? "waiting" : state,
    serial,
    error,
  } as const;
}

function summarizeSecondaries(secondaries: Iterable<CheckedSecondary>): SecondarySummary[] {
  const rank = ({ checks }: CheckedSecondary): number =>
    2 * Math.sign(checks.behind.size) + Math.sign(checks.unknown.size);
  const listExamples = (checks: ReadonlySet<SerialCheck>) =>
    Array.from(checks.values().take(EXAMPLES_MAX), (check) => {
      return { ...describeCheck(check), apex: check.apex };
    });

  return [...secondaries]
    .sort((a, b) => rank(b) - rank(a) || (a.name < b.name ? -1 : 1))
    .slice(0, REPORTED_MAX)
    .map(({ name, checks }) => ({
      name,
      counts: {
        waiting: checks.new.size + checks.changed.size,
        current: checks.current.size,
        late: checks.late.size,
        behind: checks.behind.size,
        unknown: checks.unknown.size,
      },
      examples: [...listExamples(checks.behind), ...listExamples(checks.unknown)],
    }));
}
