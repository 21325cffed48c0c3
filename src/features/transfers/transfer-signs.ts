// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the serial that a secondary has last transferred, for one that acknowledges NOTIFY but answers
 * no query. That shows something only after a change of the zone, since a secondary that is up to date
 * transfers nothing. It may use any server of a cluster, so the others are asked when this one has not
 * sent the version.
 */
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { SentSerials } from "../../serving/transfer/sent-serials.ts";
import type { CheckedSecondary, SerialCheck } from "../../serving/transfer/serial-checks.ts";
import { isSecondary } from "../../steering/resource/roles.ts";

/**
 * Changes within this time of the start do not count. The server may be catching up with its cluster,
 * and in a rolling restart the one that has sent those versions forgets that.
 */
const CATCH_UP_MS = 30_000;
/** A question to the cluster includes the next zones of the secondary: this many of each state. */
const ASKED_PER_STATE = 100;
/** How long its answer is used for those. It is shorter than the pause of a `late` check. */
const ANSWER_KEPT_MS = 5000;

type Context = Pick<TransferContext, "askSent" | "zoneOf">;

export class TransferSigns {
  readonly #context: Context;
  readonly #sent: SentSerials;
  readonly #now: () => number;
  readonly #startedAt: number;
  readonly #changed = new Set<string>();
  readonly #asked = new WeakMap<CheckedSecondary, { zones: Set<string>; at: number }>();

  constructor(context: Context, sent: SentSerials, now: () => number) {
    this.#context = context;
    this.#sent = sent;
    this.#now = now;
    this.#startedAt = now();
  }

  noteChange(apex: string): void {
    if (this.#now() >= this.#startedAt + CATCH_UP_MS) this.#changed.add(apex);
  }

  forget(apex: string): void {
    this.#changed.delete(apex);
    this.#sent.forget(apex);
  }

  /**
   * Resolves to the serial, to null if it has transferred none, or to undefined if it did not have to.
   * `foreign` has the addresses of the zone's other secondaries.
   */
  async findTransferred(
    { apex, secondary }: Pick<SerialCheck, "apex" | "secondary">,
    foreign: ReadonlySet<string>,
    ours: number,
  ): Promise<number | null | undefined> {
    // A zone that this server transfers itself may reach the secondary from the same primaries.
    const zone = this.#context.zoneOf(apex);
    if (zone === undefined || isSecondary(zone) || !this.#changed.has(apex)) return undefined;

    if (this.#sent.findNewest(apex, foreign) !== ours) await this.#askCluster(apex, secondary);
    return this.#sent.findNewest(apex, foreign);
  }

  async #askCluster(apex: string, secondary: CheckedSecondary): Promise<void> {
    const { askSent } = this.#context;
    const last = this.#asked.get(secondary);
    const isAnswered = last?.zones.has(apex) && this.#now() < last.at + ANSWER_KEPT_MS;
    if (askSent === undefined || isAnswered) return;

    const { unknown, late, behind } = secondary.checks;
    const next = [unknown, late, behind].flatMap((checks) =>
      Array.from(checks.values().take(ASKED_PER_STATE), (check) => check.apex),
    );
    const zones = new Set([apex, ...next.filter((zone) => this.#changed.has(zone))]);
    // A check that is left without the answer becomes `late`, and is repeated.
    for (const sent of await askSent([...zones]).catch(() => [])) this.#sent.merge(sent);
    this.#asked.set(secondary, { zones, at: this.#now() });
  }
}
