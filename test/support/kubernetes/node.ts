// SPDX-License-Identifier: Apache-2.0
/** One node of Kubernetes: containerd, the kubelet and kube-proxy, with mounts, processes and cgroups of their own. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { SANDBOX_IMAGE } from "./images.ts";

/** The kubelet insists on these, and they belong to the whole machine. So it is shown files in their place. */
export const MACHINE_SETTINGS = {
  "vm/overcommit_memory": 1,
  "vm/panic_on_oom": 0,
  "kernel/panic": 10,
  "kernel/panic_on_oops": 1,
  "kernel/keys/root_maxkeys": 1_000_000,
  "kernel/keys/root_maxbytes": 25_000_000,
};

const CONTROLLERS = "cpu cpuacct cpuset memory devices freezer blkio pids systemd".split(" ");
const CPUS = 2;

export interface NodeSpec {
  readonly name: string;
  readonly folder: string;
  readonly kubeconfig: string;
  readonly addresses: readonly string[];
  readonly podNetworks: readonly string[];
  readonly allPodNetworks: readonly string[];
  readonly resolver: string;
  /** The name of its network namespace, and of its cgroups. */
  readonly namespace: string;
}

/** The folders of a cgroup with this name, below those of this process. */
export function listCgroups(name: string): string[] {
  const lines = readFileSync("/proc/self/cgroup", "utf8").trim().split("\n");
  return lines.flatMap((line) => {
    const [, controller = "", path = ""] = line.split(":");
    const hierarchy = controller.replace("name=", "") || "unified";
    const isUsed = CONTROLLERS.includes(hierarchy) || hierarchy === "unified";
    return isUsed ? [join("/sys/fs/cgroup", hierarchy, path, name)] : [];
  });
}

/** Makes the files and cgroups of a node. Returns the script that runs it. */
export function prepareNode(spec: NodeSpec): string {
  const { folder } = spec;
  for (const name of ["lib", "log", "cni", "settings"]) {
    mkdirSync(join(folder, name), { recursive: true });
  }
  writeConfigs(spec);
  writeFileSync(join(folder, "start.sh"), startScript(spec));

  const cgroups = listCgroups(spec.namespace);
  for (const cgroup of cgroups) mkdirSync(cgroup);
  // A new cpuset is empty, and takes no process.
  const cpuset = cgroups.find((cgroup) => cgroup.startsWith("/sys/fs/cgroup/cpuset/"))!;
  for (const file of ["cpuset.cpus", "cpuset.mems"]) {
    writeFileSync(join(cpuset, file), readFileSync(join(cpuset, "..", file)));
  }

  const namespaces = "--mount --pid --uts --ipc --cgroup --mount-proc --fork --kill-child";
  return [
    ...cgroups.map((cgroup) => `echo $$ > ${cgroup}/cgroup.procs`),
    // This hides the machine's cgroups, so it comes after them.
    `exec ip netns exec ${spec.namespace} unshare ${namespaces} bash -e ${folder}/start.sh`,
  ].join("\n");
}

function startScript({ name, folder, kubeconfig, addresses, allPodNetworks }: NodeSpec): string {
  return [
    `cd ${folder}`,
    `hostname ${name}`,
    "mount -t tmpfs tmpfs /sys/fs/cgroup",
    ...CONTROLLERS.map((controller) => {
      const options = controller === "systemd" ? "none,name=systemd" : controller;
      return `mount --mkdir -t cgroup -o ${options} cgroup /sys/fs/cgroup/${controller}`;
    }),
    "mount --bind lib /var/lib; mount --bind log /var/log; mount -t tmpfs tmpfs /run",
    ...Object.entries(MACHINE_SETTINGS).map(([setting, value], index) => {
      return `echo ${value} > settings/${index}; mount --bind settings/${index} /proc/sys/${setting}`;
    }),
    "mount --make-rshared /",
    "containerd --config containerd.toml > containerd.log 2>&1 &",
    "timeout 120 sh -c 'until [ -S /run/containerd/containerd.sock ]; do sleep 0.2; done'",
    `kubelet --config kubelet.json --kubeconfig ${kubeconfig} --node-ip ${addresses} > kubelet.log 2>&1 &`,
    // The size of the table of connections is a setting of the machine, too.
    `kube-proxy --kubeconfig ${kubeconfig} --cluster-cidr ${allPodNetworks} --oom-score-adj 0 --conntrack-max-per-core 0 > proxy.log 2>&1 &`,
    "wait",
  ].join("\n");
}

/** Writes the CNI, containerd and kubelet configuration files of a node. */
function writeConfigs({ folder, podNetworks, resolver }: NodeSpec): void {
  const ipam = {
    type: "host-local",
    ranges: podNetworks.map((subnet) => [{ subnet }]),
    routes: [{ dst: "0.0.0.0/0" }, { dst: "::/0" }],
  };
  const network = { cniVersion: "0.4.0", name: "pods", plugins: [{ type: "ptp", ipam }] };
  writeFileSync(join(folder, "cni/10.conflist"), JSON.stringify(network));

  writeFileSync(
    join(folder, "containerd.toml"),
    `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${SANDBOX_IMAGE}"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "${folder}/cni" }
`,
  );

  const kubelet = {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: "AlwaysAllow" },
    cgroupDriver: "cgroupfs",
    failCgroupV1: false,
    clusterDNS: [resolver],
    clusterDomain: "cluster.local",
    resolvConf: "",
    oomScoreAdj: 0,
    failSwapOn: false,
    // It then fails instead of changing a setting of the machine.
    protectKernelDefaults: true,
    makeIPTablesUtilChains: false,
    imageGCHighThresholdPercent: 100,
    evictionHard: { "memory.available": "100Mi" },
    systemReserved: { cpu: String(Math.max(0, availableParallelism() - CPUS)) },
    volumePluginDir: join(folder, "plugins"),
  };
  writeFileSync(join(folder, "kubelet.json"), JSON.stringify(kubelet));
}
