// SPDX-License-Identifier: Apache-2.0
/** The kind `icmp` in the configuration. */
import type { ProbeRow } from "../../resource/probe-row.ts";

export const row = {
  summary: "a ping",
  kinds: { icmp: { label: "ping", port: 0 } },
} satisfies ProbeRow;
