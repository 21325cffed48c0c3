// SPDX-License-Identifier: Apache-2.0
/**
 * Lets the transfer thread ask the control thread about a zone, and matches the replies to these
 * requests.
 */
import type { MessagePort } from "node:worker_threads";
import type { Fault } from "../../../base/common/faults.ts";
import type { ZoneVersion } from "../../../state/store/saved-zones.ts";
import type { TransferOrder, TransferReport } from "../../dataplane/transfer-link.ts";
import type { ZoneBasis } from "../../dataplane/zone-change.ts";
import { createPending } from "../../net/pending.ts";

/** Each resolves with null if there is no control thread, or it ends before it answers. */
export interface Asked {
  /**
   * Checks a received zone, and returns its faults. Warnings among them are no reason to refuse it.
   */
  check(apex: string, version: ZoneVersion): Promise<readonly Fault[] | null>;
  /**
   * Returns the version that a change of the zone builds on, or the reason why there is none. It
   * waits for a compilation.
   */
  basisOf(apex: string): Promise<ZoneBasis | string | null>;
  /**
   * Whether the table has a secondary zone as it was received. It waits for a running compilation.
   */
  isServed(apex: string): Promise<boolean | null>;
}

export interface Questions {
  readonly asked: Asked;
  /** Settles the request that this reply belongs to. */
  answered(order: Extract<TransferOrder, { kind: "checked" | "basis" | "served" }>): void;
  /**
   * Resolves all pending requests with null, after the control thread has ended or been replaced.
   */
  forsake(): void;
}

export function createQuestions(getControlPort: () => MessagePort | null): Questions {
  const pending = createPending();
  const ask = <T>(question: (id: number) => TransferReport): Promise<T | null> => {
    const port = getControlPort();
    if (port === null) return Promise.resolve(null);
    return pending.request((id) => port.postMessage(question(id)));
  };
  return {
    asked: {
      check: (apex, version) => ask((id) => ({ kind: "check", id, apex, version })),
      basisOf: (apex) => ask((id) => ({ kind: "basis", id, apex })),
      isServed: (apex) => ask((id) => ({ kind: "served", id, apex })),
    },
    answered(order) {
      const { id, kind } = order;
      const value =
        kind === "served" ? order.isServed : kind === "basis" ? order.basis : order.faults;
      pending.settle({ id, value });
    },
    forsake: () => pending.settleAll({ value: null }),
  };
}
