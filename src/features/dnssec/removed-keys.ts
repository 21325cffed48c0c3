// SPDX-License-Identifier: Apache-2.0
/**
 * Deletes the keys of zones that were removed more than `node.signing.keepRemovedDays` ago. One sweep retires
 * them, as `azimuth dnssec forget` does, and the next one deletes files and rows.
 *
 * Invariants
 *   only-by-order  Without the option nothing is deleted: no undo or rollback can bring a private key back.
 *   doubt-keeps    Each signer counts from when it first missed the zone. It starts again after a restore,
 *                  and if the row has changed, since the zone may have been back meanwhile.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { deleteRetiredKeys } from "../../runtime/keys/key-folder.ts";
import { isKeyState } from "../../serving/sign/key-state.ts";
import { defineStateFile, parseRows } from "../../state/files/state-file.ts";
import { keyRowWrite } from "../../state/store/key-rows.ts";
import { OWN_DS_SCOPE } from "../../state/store/own-ds-rows.ts";
import { putText } from "../../state/store/transaction.ts";
import { type Outcome, readChangeBase, type Shared, submitKeyWrites } from "./stepping/context.ts";

/** Records since when a zone that has keys is no longer configured. */
interface Absence {
  readonly apex: string;
  readonly sinceSecs: number;
  /** The version of the store at which the row of its keys was written. */
  readonly version: number;
}

const absencesFile = defineStateFile("removed-zones.json", {
  sizeMax: 256 * 1024 * 1024,
  parse: (document) =>
    parseRows(document, "zones", ({ apex, sinceSecs, version }) =>
      typeof apex === "string" && typeof sinceSecs === "number" && typeof version === "number"
        ? ([apex, { apex, sinceSecs, version }] as const)
        : null,
    ),
});

const SWEEP_SECS = 60;

export class RemovedKeys {
  readonly #shared: Shared;
  /** Retires the keys of a zone, which puts its key state into the phase "off". */
  readonly #retire: (apex: string) => Promise<Outcome>;
  readonly #absences: Map<string, Absence>;
  /** `#absences` differs from its file. */
  #isUnsaved = false;
  /** When the last sweep ended, by `host.now`. Infinite during a sweep. */
  #sweptAt: number;

  constructor(shared: Shared, retire: (apex: string) => Promise<Outcome>) {
    this.#shared = shared;
    this.#retire = retire;
    this.#absences = new Map(absencesFile.read(shared.host.stateFolder).value);
    this.#sweptAt = shared.host.now();
  }

  endAbsence(apex: string): void {
    if (this.#absences.delete(apex)) this.#isUnsaved = true;
  }

  /** Never rejects. */
  async sweepIfDue(): Promise<void> {
    const { host } = this.#shared;
    const { keepRemovedDays = Infinity } = host.configuration.state.loaded.node.signing;
    const keepSecs = keepRemovedDays * 86_400;
    if (host.now() - this.#sweptAt < Math.min(keepSecs, SWEEP_SECS) * 1000) return;

    this.#sweptAt = Infinity;
    try {
      // Without the option no time is counted.
      if (keepSecs === Infinity) for (const apex of this.#absences.keys()) this.endAbsence(apex);
      else await this.#sweep(keepSecs);
      this.#save();
    } catch (error) {
      host.log.warn({ reason: reasonOf(error) }, "the keys of removed zones cannot be deleted");
    }
    this.#sweptAt = host.now();
  }

  #save(): void {
    if (!this.#isUnsaved || this.#shared.isClosed) return;
    absencesFile.write(this.#shared.host.stateFolder, { zones: [...this.#absences.values()] });
    this.#isUnsaved = false;
  }

  /**
   * Deleting needs a signer with a trusted clock and a sound store, whose configuration does not
   * wait for a join. Otherwise a zone may only seem to be removed.
   */
  #canSweep(): boolean {
    const { host, book, clock, keyring, isClosed } = this.#shared;
    if (isClosed || !keyring.isSigner() || !clock.isTrusted()) return false;
    return book.trouble() === null && host.store.trouble() === "" && !host.joining.isHolding();
  }

  async #sweep(keepSecs: number): Promise<void> {
    const { book, clock, zoneOf } = this.#shared;
    if (!this.#canSweep()) return;

    // Start counting for zones that are newly missing, or whose row has changed. Retiring the keys
    // (phase "off") changes the row too, but does not restart the count.
    for (const [apex, state] of book.states) {
      if (zoneOf(apex) !== undefined || !isKeyState(state)) continue;
      const [absence, version] = [this.#absences.get(apex), book.versionOf(apex)];
      if (absence !== undefined && (absence.version === version || state.phase === "off")) continue;
      this.#absences.set(apex, { apex, version, sinceSecs: clock.nowSecs() });
      this.#isUnsaved = true;
    }

    for (const { apex, sinceSecs } of this.#absences.values()) {
      if (zoneOf(apex) !== undefined) this.endAbsence(apex);
      else if (clock.nowSecs() - sinceSecs > keepSecs && this.#canSweep()) await this.#expire(apex);
    }
  }

  /**
   * Takes the next step for a zone whose time is over. An unreadable state is left alone, and keys
   * in use are retired. Retired keys are deleted, and then their rows.
   */
  async #expire(apex: string): Promise<void> {
    const { host, book } = this.#shared;
    // The state is gone if another signer has deleted it first.
    const state = book.states.get(apex);
    if (state !== undefined && !isKeyState(state)) return;
    if (state !== undefined && state.phase !== "off") return void (await this.#retire(apex));

    // False if key files remain that were never retired. The rows then stay too.
    const isDeleted = deleteRetiredKeys(host.stateFolder, apex);
    if (state !== undefined) {
      // Null deletes a row: the key state, and the DS that a parent on this server has for the
      // zone.
      const writes = [keyRowWrite(apex, null), putText(OWN_DS_SCOPE, apex, null)];
      if (!isDeleted || !(await submitKeyWrites(host, readChangeBase(host), writes))) return;
    }

    this.endAbsence(apex);
    if (isDeleted) host.log.info({ zone: apex }, "the keys of a removed zone are deleted");
    else
      host.log.warn(
        { zone: apex },
        "the key files of a removed zone are kept, because they were never retired",
      );
  }
}
