// SPDX-License-Identifier: Apache-2.0
/** Nothing to anybody: a zone that says nothing of other servers. */
import type { ZoneTransfer } from "../../../src/steering/resource/types.ts";

export const NO_TRANSFER: ZoneTransfer = {
  primaries: [],
  notify: [],
  catalog: null,
  steered: "refuse",
  allowTransfer: [],
  allowNotify: [],
  allowUpdate: [],
};
