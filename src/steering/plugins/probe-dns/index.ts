// SPDX-License-Identifier: Apache-2.0
/** The probe kind `dns`: does a name server or resolver give the expected answer? */
import { kindsByPlugin } from "../../../base/common/gen/probe-facts.ts";
import { createLazyRunner, type ProbePlugin } from "../probe.ts";

export const probeDns: ProbePlugin = {
  kinds: kindsByPlugin.dns,
  start: (tools) =>
    createLazyRunner(async () => {
      const { runDnsProbe } = await import("./run.ts");
      return (target) => runDnsProbe(target, tools);
    }),
};
