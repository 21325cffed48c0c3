// SPDX-License-Identifier: Apache-2.0
/** The backend of the store in a cluster: the transfer thread's end of it. */
import type { StoreBackend } from "../../threads/transfer/store-log.ts";

export function createClusterBackend(_stateFolder: string): StoreBackend {
  const refuse = (): Promise<never> => Promise.reject(new Error("the cluster has no store"));
  return { apply: refuse, confirm: refuse, served: refuse, close() {} };
}
