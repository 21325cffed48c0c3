// SPDX-License-Identifier: Apache-2.0
/** The probe kind `icmp`: does the machine answer a ping, and how quickly? */
import { lazyRunner, type ProbePlugin } from "../probe.ts";

export const probeIcmp: ProbePlugin = {
  kinds: ["icmp"],
  start: (tools) =>
    lazyRunner(async () => (await import("./run.ts")).startPings(await tools.loadIcmp())),
};
