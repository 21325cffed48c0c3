// SPDX-License-Identifier: Apache-2.0
/**
 * Does the work of a node for a real control plane of Kubernetes: runs its pods by `containers.ts`,
 * reports their state, and gives them the names that a headless Service would. Files of ConfigMaps and
 * Secrets are written when a pod starts, and a pod that fails is not started again.
 */
import { chmodSync, chownSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../daemon.ts";
import { type Container, type Containers, createContainers, IMAGE } from "./containers.ts";

// biome-ignore lint/suspicious/noExplicitAny: as many shapes as kinds.
export type KubeObject = any;
/** A request below the namespace. */
type Api = (method: string, path: string, body?: object) => Promise<KubeObject>;

interface RunningPod {
  readonly pod: KubeObject;
  readonly container: Container;
  isReady: boolean;
  reported: string;
}

const TURN_MS = 400;

/** Starts a fake kubelet that runs the pods, reports their state and publishes their DNS names. */
export function startKubelet(t: TestContext, api: Api) {
  /** By uid. */
  const running = new Map<string, RunningPod>();
  const errors = new Set<string>();
  let isStopped = false;
  t.after(async () => {
    isStopped = true;
    await loop;
  });
  const containers = createContainers(t);
  const turn = async (): Promise<void> => {
    const { items } = await api("GET", "pods");
    const pods: KubeObject[] = items.filter((one: KubeObject) => !one.metadata.deletionTimestamp);
    for (const [uid, { container }] of running) {
      if (pods.some(({ metadata }) => metadata.uid === uid)) continue;
      await container.stop();
      running.delete(uid);
    }
    for (const pod of pods.filter(({ metadata }) => !running.has(metadata.uid))) {
      const container = await startPod(containers, api, pod);
      running.set(pod.metadata.uid, { pod, container, isReady: false, reported: "" });
    }
    await Promise.all(running.values().map((one) => report(containers, api, one)));
    containers.publish(namesOf((await api("GET", "services")).items, [...running.values()]));
  };
  const loop = (async () => {
    while (!isStopped) {
      // An object may be deleted between two requests.
      await turn().catch((error: Error) => errors.add(error.message));
      await pause(TURN_MS);
    }
  })();
  const find = (name: string) => running.values().find(({ pod }) => pod.metadata.name === name);
  return {
    containers,
    pod: (name: string): Container => find(name)!.container,
    isReady: (name: string): boolean => find(name)?.isReady ?? false,
    logs: (prefix = ""): string =>
      [...running.values()]
        .filter(({ pod }) => pod.metadata.name.startsWith(prefix))
        .map(({ pod, container }) => `${pod.metadata.name}:\n${container.log()}`)
        .concat(...errors)
        .join("\n"),
  };
}

/** Prepares the volumes of a pod, runs its init containers, and starts its main container. */
async function startPod(containers: Containers, api: Api, pod: KubeObject): Promise<Container> {
  const { metadata, spec } = pod;
  const sources = new Map<string, string>();
  for (const volume of spec.volumes) {
    const claim = volume.persistentVolumeClaim?.claimName;
    const folder = join(containers.folder, claim ?? `${metadata.uid}-${volume.name}`);
    mkdirSync(folder, { recursive: true });
    chownSync(folder, 0, spec.securityContext.fsGroup);
    chmodSync(folder, 0o2775);
    await project(api, volume, folder);
    sources.set(volume.name, folder);
  }
  const valueIn = ({ value, valueFrom }: KubeObject): string =>
    value ?? metadata[valueFrom.fieldRef.fieldPath.replace("metadata.", "")];
  const record = (list: readonly KubeObject[]) =>
    Object.fromEntries(list.map((one) => [one.name, valueIn(one)]));
  const start = ({ command, env = [], volumeMounts }: KubeObject): Container =>
    containers.start({
      hostname: spec.hostname ?? metadata.name,
      command: command ?? [...IMAGE.entrypoint, ...IMAGE.command],
      env: record(env),
      sysctls: record(spec.securityContext.sysctls ?? []),
      mounts: volumeMounts.map(({ name, mountPath, readOnly = false }: KubeObject) => ({
        source: sources.get(name),
        target: mountPath,
        isReadOnly: readOnly,
      })),
    });

  for (const init of spec.initContainers ?? []) {
    const container = start(init);
    await until(`${init.name} has ended`, () => container.exitCode() !== null);
    if (container.exitCode() !== 0) return container;
  }
  return start(spec.containers[0]);
}

async function project(api: Api, { configMap, secret }: KubeObject, folder: string): Promise<void> {
  if (configMap === undefined && secret === undefined) return;
  const path = secret ? `secrets/${secret.secretName}` : `configmaps/${configMap.name}`;
  const { data = {} } = await api("GET", path);
  const all = Object.keys(data).map((key) => ({ key, path: key }));
  const { items = all, defaultMode: mode } = secret ?? configMap;
  for (const { key, path: name } of items) {
    writeFileSync(join(folder, name), Buffer.from(data[key], secret ? "base64" : "utf8"), { mode });
  }
}

async function report(containers: Containers, api: Api, one: RunningPod): Promise<void> {
  const { name, ports, readinessProbe } = one.pod.spec.containers[0];
  const exitCode = one.container.exitCode();
  if (readinessProbe !== undefined) {
    const { scheme, port, path } = readinessProbe.httpGet;
    const { containerPort } = ports.find((each: KubeObject) => each.name === port);
    const url = `${scheme}://${one.container.address}:${containerPort}${path}`;
    // As the kubelet, it accepts any certificate.
    const asked = containers.client("curl", "--noproxy", "*", "--insecure", "-fm5", url);
    one.isReady = await asked.then(
      () => true,
      () => false,
    );
  }
  const state = exitCode === null ? { running: {} } : { running: null, terminated: { exitCode } };
  const status = {
    phase: exitCode === null ? "Running" : exitCode === 0 ? "Succeeded" : "Failed",
    conditions: [{ type: "Ready", status: one.isReady ? "True" : "False" }],
    containerStatuses: [{ name, state }],
  };
  if (JSON.stringify(status) === one.reported) return;
  const { name: pod, uid } = one.pod.metadata;
  await api("PATCH", `pods/${pod}/status`, { metadata: { uid }, status });
  one.reported = JSON.stringify(status);
}

function namesOf(services: readonly KubeObject[], pods: readonly RunningPod[]) {
  return services.flatMap(({ metadata: { name }, spec: service }) =>
    pods.flatMap(({ pod: { metadata, spec }, container, isReady }) => {
      const isListed =
        service.clusterIP === "None" &&
        (isReady || service.publishNotReadyAddresses) &&
        Object.entries(service.selector).every(([key, value]) => metadata.labels[key] === value);
      const names = spec.subdomain === name ? [name, `${spec.hostname}.${name}`] : [name];
      return isListed ? names.map((one) => [one as string, container.address] as const) : [];
    }),
  );
}
