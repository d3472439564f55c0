"""The provisioner `kubernetes`: one StatefulSet for each data centre or zone, whose `scale` is changed.

A StatefulSet only ever takes away the pod with the highest ordinal, so that is who leaves. The autoscaler
does not ask it to: before the pod is stopped its PreStop hook does (resp_kv/cli/pod.py), and so
`kubectl scale` by hand is as safe.

There is no lock. A change names the version of the `scale` that the decision was made of, and the API
refuses it when somebody has changed that meanwhile. Of two autoscalers one wins, and the other sees in its
next round that a change is on its way.
"""

import kubernetes
from kubernetes.client.exceptions import ApiException
from kubernetes.config.config_exception import ConfigException
from urllib3.exceptions import HTTPError

from resp_kv.autoscale.scaler import CannotChange

CONFLICT = 409
DELETED = 401, 404               # the service account, or the StatefulSet
ASK_S = 10                       # an int: older clients, such as 31, ignore a float and wait for ever


class Deleted(CannotChange):
    """The API no longer knows the StatefulSet, or the account that asks for it."""


class StatefulSets:
    """`names`: data centre -> NAMESPACE/STATEFULSET. CannotChange when there is no API to be found."""

    shares_disk = False

    def __init__(self, names, api=None):
        self.names = {dc: name.split("/") for dc, name in names.items()}
        self.versions = {}                 # data centre -> of the scale that asked_for() saw
        self.api = api or kubernetes.client.AppsV1Api(api_client())

    def asked_for(self):
        counts = {}
        for dc, (namespace, name) in self.names.items():
            scale = told(self.api.read_namespaced_stateful_set_scale, name, namespace)
            counts[dc] = scale.spec.replicas or 0
            self.versions[dc] = scale.metadata.resource_version
        return counts

    def begins(self):
        return ""

    def change(self, dc, nodes, wanted):
        if dc not in self.names:
            raise CannotChange(f"the policy names no StatefulSet for {dc}, see [kubernetes]")
        namespace, name = self.names[dc]
        told(self.api.patch_namespaced_stateful_set_scale, name, namespace, {
            "metadata": {"resourceVersion": self.versions[dc]}, "spec": {"replicas": wanted}})


def api_client():
    """From inside a pod, or with the kubeconfig of whoever tries it out."""
    try:
        kubernetes.config.load_incluster_config()
    except ConfigException:
        try:
            kubernetes.config.load_kube_config()
        except ConfigException as error:
            raise CannotChange(f"no service account of a pod, and no kubeconfig: {error}") from None
    return kubernetes.client.ApiClient()


def told(call, name, namespace, *words):
    """What the API answers; CannotChange in a sentence when it refuses, or is not there."""
    try:
        return call(name, namespace, *words, _request_timeout=ASK_S)
    except ApiException as error:
        why = ("somebody else has changed it just now" if error.status == CONFLICT
               else f"the API answers {error.status} {error.reason}")
        kind = Deleted if error.status in DELETED else CannotChange
        raise kind(f"StatefulSet {namespace}/{name}: {why}") from None
    except HTTPError as error:
        raise CannotChange(f"the API of Kubernetes does not answer: {error}") from None
