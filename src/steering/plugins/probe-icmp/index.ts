// SPDX-License-Identifier: Apache-2.0
/** The probe kind `icmp`: does the machine answer a ping, and how quickly? */
import { kindsByPlugin } from "../../../base/common/gen/probe-facts.ts";
import { createLazyRunner, type ProbePlugin } from "../probe.ts";

export const probeIcmp: ProbePlugin = {
  kinds: kindsByPlugin.icmp,
  start: (tools) =>
    createLazyRunner(async () => (await import("./run.ts")).startPings(await tools.loadIcmp())),
};
