import itertools
import sys
import time
import uuid

import grpc
from google.rpc import error_details_pb2, status_pb2

from replication.v1 import storage_pb2, storage_pb2_grpc

address = sys.argv[1]
client_id, sequences = str(uuid.uuid4()), itertools.count(1)


def next_write_id():
    return storage_pb2.WriteId(client_id=client_id, sequence=next(sequences))


def error_info(error):
    info = error_details_pb2.ErrorInfo()
    details = dict(error.trailing_metadata()).get("grpc-status-details-bin", b"")
    for detail in status_pb2.Status.FromString(details).details:
        detail.Unpack(info)
    return info


def call(method, request):
    """Send a request, and follow redirects to the leader."""
    global address
    for _ in range(50):
        with grpc.insecure_channel(address) as channel:
            store = storage_pb2_grpc.StorageServiceStub(channel)
            try:
                return getattr(store, method)(request, timeout=5)
            except grpc.RpcError as error:
                info = error_info(error)
                if info.reason != "NotLeader":
                    raise
        address = info.metadata.get("address", address)  # missing during an election
        time.sleep(0.1)
    sys.exit("no leader was elected")


for color in (b"green", b"red"):
    read = call("Get", storage_pb2.GetRequest(key="color"))
    write = storage_pb2.PutRequest(key="color", value=color, context=read.context)
    write.write_id.CopyFrom(next_write_id())
    call("Put", write)
    found = call("Get", storage_pb2.GetRequest(key="color"))
    print([version.value for version in found.versions])  # [b'green'], then [b'red']
