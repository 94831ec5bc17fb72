"""Finds a database cluster in the output of ``kubectl get pods -o json``.

A deleted pod is recreated automatically, under the same name if it belongs to a StatefulSet:
https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/#stable-network-id
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from replication.engines.attach.discovery.members import (
    SAFE_NAME_PATTERN,
    DiscoveredCluster,
    DiscoveredNode,
    SupportedDatabase,
    select_database,
)
from replication.errors import ConfigError

UNSTABLE_NAME_CONTROLLERS = (
    "ReplicaSet",
    "Job",
    "DaemonSet",
)  # controllers that give each new pod a new name
READY_TIMEOUT_S = 50  # shorter than the timeout for site commands


def discover_cluster(document: Mapping[str, Any], engine: str | None) -> DiscoveredCluster:
    """Return the database cluster that runs in the pods listed in ``document``.

    Raises ConfigError if the document is not a pod list or has no single cluster.
    """
    kind = document["kind"]
    if kind not in ("List", "PodList", "Pod"):
        raise ConfigError(
            [f"the input is a {kind}, expected the output of `kubectl get pods -o json`"]
        )
    try:
        pods = {pod["metadata"]["name"]: pod for pod in document.get("items", [document])}
        containers = {name: pod["spec"]["containers"] for name, pod in pods.items()}
        images = {
            name: [container["image"] for container in pod_containers]
            for name, pod_containers in containers.items()
        }
        known, names = select_database(images, engine, "pod")
        members = []
        for name in names:
            container = next(
                container
                for container in containers[name]
                if known.matches_image(container["image"])
            )
            variables = {variable["name"]: variable for variable in container.get("env", [])}
            members.append(_member_from_pod(pods[name], variables))
        remarks = list(_password_export_hints(variables, known, _pod_namespace(pods[names[0]])))
        faults = _fault_commands([pods[name] for name in names])
        if not faults:
            remarks.append(
                "No faults can be injected: a deleted pod would not be recreated under the same "
                "name."
            )
        return DiscoveredCluster(known, members, faults, remarks)
    except (KeyError, TypeError, AttributeError) as error:
        raise ConfigError([f"the input is not a pod list in kubectl's format: {error!r}"]) from None


def _pod_namespace(pod: Mapping[str, Any]) -> str:
    return str(pod["metadata"].get("namespace", "default"))


def _member_from_pod(pod: Mapping[str, Any], variables: Mapping[str, Any]) -> DiscoveredNode:
    name, spec = pod["metadata"]["name"], pod["spec"]
    if spec.get("subdomain"):
        address = f"{spec.get('hostname', name)}.{spec['subdomain']}.{_pod_namespace(pod)}.svc"
    elif not (address := pod.get("status", {}).get("podIP", "")):
        raise ConfigError([f"pod {name} has no address: is it running?"])
    environment = {variable: str(variables[variable].get("value", "")) for variable in variables}
    return DiscoveredNode(address, {"pod": name}, environment)


def _fault_commands(pods: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """Return the ``kubectl`` commands that kill, stop and start a pod, by action.

    The result is empty if a deleted pod would not be recreated under the same name.
    """
    namespaces = {_pod_namespace(pod) for pod in pods}
    if len(namespaces) > 1:
        raise ConfigError([f"the pods are in several namespaces: {', '.join(sorted(namespaces))}"])
    for pod in pods:
        owners = [owner["kind"] for owner in pod["metadata"].get("ownerReferences", [])]
        if not owners or owners[0] in UNSTABLE_NAME_CONTROLLERS:
            return {}
    namespace = namespaces.pop()
    if not SAFE_NAME_PATTERN.fullmatch(namespace):
        raise ConfigError([f"{namespace!r} is not a valid namespace name"])
    kubectl = f"kubectl --namespace {namespace}"
    return {
        "kill": f"{kubectl} delete pod {{pod}} --now",
        "stop": f"{kubectl} delete pod {{pod}}",
        "start": f"{kubectl} wait --for=condition=Ready pod/{{pod}} --timeout={READY_TIMEOUT_S}s",
    }


def _password_export_hints(
    variables: Mapping[str, Any], known: SupportedDatabase, namespace: str
) -> Iterator[str]:
    """Yield a hint on how to export the database password from its Kubernetes Secret.

    Yields nothing if the password does not come from a Secret.
    """
    name = known.login_settings(dict.fromkeys(variables, "")).get("password_from", "")
    secret = variables.get(name, {}).get("valueFrom", {}).get("secretKeyRef")
    if secret:
        key = secret["key"].replace(".", "\\.")
        get = f"kubectl --namespace {namespace} get secret {secret['name']}"
        decode = f"{get} --output jsonpath='{{.data.{key}}}' | base64 --decode"
        yield f"Before the run: export {name}=$({decode})"
