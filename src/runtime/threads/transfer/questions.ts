// SPDX-License-Identifier: Apache-2.0
/** Requests to the control thread that are not answered yet. */
import type { MessagePort } from "node:worker_threads";
import type { Fault } from "../../../base/common/faults.ts";
import type { ReceivedValue } from "../../../dns/zone/received.ts";
import type {
  ReceivedText,
  TransferOrder,
  TransferReport,
  ZoneBasis,
} from "../../dataplane/transfer-link.ts";
import { createPending } from "../../net/pending.ts";

/** Each resolves with null if there is no control thread, or it ends before it answers. */
export interface Asked {
  /** What is wrong with a received text; of its faults a warning is no reason to refuse it. */
  check(apex: string, text: ReceivedText, value?: ReceivedValue): Promise<readonly Fault[] | null>;
  /** What a change of a zone can be prepared against, or why there is nothing. It waits for a compilation. */
  basisOf(apex: string): Promise<ZoneBasis | string | null>;
  /** Whether the table has a secondary as it was received. It waits for a running compilation. */
  isServed(apex: string): Promise<boolean | null>;
}

export interface Questions {
  readonly asked: Asked;
  answered(order: Extract<TransferOrder, { kind: "checked" | "basis" | "served" }>): void;
  /** The control thread is gone, or another one. */
  forsake(): void;
}

export function createQuestions(control: () => MessagePort | null): Questions {
  const pending = createPending();
  const ask = <T>(question: (id: number) => TransferReport): Promise<T | null> => {
    const port = control();
    if (port === null) return Promise.resolve(null);
    return pending.request((id) => port.postMessage(question(id)));
  };
  return {
    asked: {
      check: (apex, text, value) => ask((id) => ({ kind: "check", id, apex, text, value })),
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
