// SPDX-License-Identifier: Apache-2.0
/** The probe kind `dns`: does a name server or resolver give the expected answer? */
import { lazyRunner, type ProbePlugin } from "../probe.ts";

export const probeDns: ProbePlugin = {
  kinds: ["dns"],
  start: (tools) =>
    lazyRunner(async () => {
      const { runDnsProbe } = await import("./run.ts");
      return (target) => runDnsProbe(target, tools);
    }),
};
