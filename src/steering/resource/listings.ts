// SPDX-License-Identifier: Apache-2.0
/**
 * The decoded settings of each kind of discovery source: files, URLs, SRV records, Kubernetes and
 * Consul. Each lists endpoints. Paths are absolute, and "" means "not given".
 */

interface Common {
  /** Names of the labels to read for each target. */
  readonly labels: readonly string[];
  /** The polling interval. For a source that waits for changes, the duration of one request. */
  readonly intervalMs: number;
}

/** How to reach a server over HTTP. */
export interface HttpSettings {
  readonly url: string;
  readonly tokenFile: string;
  readonly ca: string;
  readonly certificate: string;
  readonly keyFile: string;
  readonly timeoutMs: number;
}

/** Files in the format of Prometheus's `file_sd_configs`. */
export interface FileLookup extends Common {
  readonly kind: "file";
  /** The last part of each may be a glob. */
  readonly paths: readonly string[];
}

/** A URL in the format of Prometheus's `http_sd_configs`. */
export interface UrlLookup extends Common, HttpSettings {
  readonly kind: "url";
  /** The word before the token in `Authorization`. */
  readonly tokenScheme: string;
}

export interface KubernetesLookup extends Common {
  readonly kind: "kubernetes";
  /** Not given: the service account of the Pod. */
  readonly kubeconfig: string;
  readonly context: string;
  /** This server's state folder. A kubeconfig inside it may not run a program. */
  readonly stateFolder: string;
  readonly role: "endpoints" | "nodes" | "loadBalancers" | "ingress" | "gateway";
  /** The name of the Ingress or Gateway, prefixed by `namespace/` if it is in another namespace. */
  readonly name?: string;
  /** `*` means all. By default, that of the context or the service account. */
  readonly namespace: string;
  readonly service: string;
  readonly selector: string;
  /** The name of a port of the Service. */
  readonly port: string;
  readonly timeoutMs: number;
}

export interface ConsulLookup extends Common, HttpSettings {
  readonly kind: "consul";
  readonly service: string;
  readonly tags: readonly string[];
  readonly filter: string;
  readonly datacenter: string;
  readonly namespace: string;
  readonly partition: string;
  /** Such as `wan`. */
  readonly taggedAddress: string;
  readonly onlyPassing: boolean;
  /** The accepted age of a stale answer. With 0, only Consul's leader is asked. */
  readonly staleMaxMs: number;
}

export interface SrvLookup {
  readonly kind: "srv";
  /** Absolute, in lower case. */
  readonly name: string;
  /**
   * A pattern for each DNS label of a target's name, such as `*-{pop}`, which extracts labels.
   * Empty if there is none.
   */
  readonly pattern: readonly string[];
  readonly labels: readonly string[];
}

export type Listing = SrvLookup | FileLookup | UrlLookup | KubernetesLookup | ConsulLookup;
