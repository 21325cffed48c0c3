// SPDX-License-Identifier: Apache-2.0
/**
 * The members that a running 0.6.0 expects in the message `prepared` of an upgrade
 * (src/app/server/upgrade/handover.ts). It compares these instead of a state format. Without them
 * it refuses to hand over, or detaches XDP and empties systemd's descriptor store.
 */

export const PREPARED_FOR_FORMAT_6 = {
  abilities: [
    "store",
    "signing",
    "alias",
    "differences",
    "health",
    "stored-keys",
    "added-lists",
    "target-host",
    "exported-zones",
    "stored-catalogs",
    "private-zones",
    "peer-settings",
  ],
  /** The fingerprint of its saved table. */
  layouts: [0xffdb3e38],
  readsSharedRows: true,
  keepsDescriptors: true,
} as const;
