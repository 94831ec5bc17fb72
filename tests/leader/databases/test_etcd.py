"""etcd: the renewal of auth tokens and lost responses, against a mock member."""

import asyncio
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest

from leader.databases.etcd import CLIENT_PORT, STALE_TOKEN_MESSAGES, Etcd, EtcdSettings
from leader.v1 import etcd_pb2
from replication.addons.engines.host import Host
from replication.errors import Unreachable


class Member(grpc.GenericRpcHandler):
    """Accepts only the token of the last login, until the test clears it."""

    def __init__(self):
        self.token = None
        self.refusal = STALE_TOKEN_MESSAGES[0]
        self.logins = 0
        self.has_leader = True
        self.login_began, self.may_answer_login = asyncio.Event(), asyncio.Event()
        self.may_answer_login.set()
        self.written = []
        self.engine = None  # the adapter that is connected to it

    def service(self, details):
        is_login = details.method.endswith("/Authenticate")

        async def handle(request, context):
            if is_login:
                return await self.log_in(context)
            if dict(context.invocation_metadata()).get("token") != self.token:
                await context.abort(grpc.StatusCode.UNAUTHENTICATED, self.refusal)
            if details.method.endswith("/Put"):
                self.written.append(etcd_pb2.EtcdPutRequest.FromString(request).key.decode())
            return b""

        return grpc.unary_unary_rpc_method_handler(handle)

    async def log_in(self, context):
        self.logins += 1
        self.login_began.set()
        await self.may_answer_login.wait()
        if not self.has_leader:
            await context.abort(grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")
        self.token = f"token-{self.logins}"
        return etcd_pb2.EtcdAuthenticateResponse(token=self.token).SerializeToString()


@asynccontextmanager
async def member_with_expired_token():
    """Yield the member, and a function that writes a key through the adapter."""
    member = Member()
    server = grpc.aio.server(handlers=[member])
    ports = {CLIENT_PORT: server.add_insecure_port("127.0.0.1:0")}
    await server.start()
    host = Host("n1", "127.0.0.1", "127.0.0.1", Path(), ports=ports)
    engine = member.engine = Etcd(EtcdSettings(), {"n1": host})
    engine.site = SimpleNamespace(user="root", password="secret", tls=None)
    try:
        await engine.connect(host)
        member.token = "expired"
        member.login_began.clear()
        yield member, lambda key: engine.write(host, key, "v", 0)
    finally:
        await engine.close()
        await server.stop(None)


@pytest.mark.parametrize("refusal", STALE_TOKEN_MESSAGES)
def test_requests_with_an_expired_token_share_one_login_and_take_effect_once(refusal):
    async def run():
        async with member_with_expired_token() as (member, write):
            member.refusal = refusal
            await asyncio.gather(*map(write, "abcde"))
            assert (sorted(member.written), member.logins) == ([*"abcde"], 2)

    asyncio.run(run())


def test_a_login_outlasts_the_request_that_began_it():
    async def run():
        async with member_with_expired_token() as (member, write):
            member.may_answer_login.clear()
            first = asyncio.create_task(write("a"))
            await member.login_began.wait()
            first.cancel()
            member.may_answer_login.set()
            await write("b")
            assert (member.written, member.logins) == (["b"], 2)

    asyncio.run(run())


def test_a_failed_login_is_a_definite_error_and_the_next_request_tries_again():
    async def run():
        async with member_with_expired_token() as (member, write):
            member.has_leader = False
            with pytest.raises(Unreachable):
                await write("a")
            member.has_leader = True
            await write("b")
            assert member.written == ["b"]

    asyncio.run(run())


def test_no_other_error_repeats_a_request():
    async def run():
        async with member_with_expired_token() as (member, write):
            member.refusal = "etcdserver: request timed out"
            with pytest.raises(grpc.aio.AioRpcError):
                await write("a")
            assert member.logins == 1

    asyncio.run(run())


def test_a_call_that_is_cut_off_fails_with_a_status_and_does_not_cancel_its_caller():
    async def run():
        async with member_with_expired_token() as (member, _):
            member.may_answer_login.clear()
            engine = member.engine
            login = asyncio.create_task(engine._log_in(engine.hosts["n1"], "root", "secret"))
            await member.login_began.wait()
            await engine.close()
            with pytest.raises(ConnectionError, match="connection was closed"):
                await login

    asyncio.run(run())
