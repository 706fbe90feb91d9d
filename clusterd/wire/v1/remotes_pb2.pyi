from clusterd.wire.v1 import peers_pb2 as _peers_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RemoteFrame(_message.Message):
    __slots__ = ("hello", "welcome", "ping", "pong", "renew", "renew_ack", "to_voter", "to_remote", "view", "request", "response")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    PING_FIELD_NUMBER: _ClassVar[int]
    PONG_FIELD_NUMBER: _ClassVar[int]
    RENEW_FIELD_NUMBER: _ClassVar[int]
    RENEW_ACK_FIELD_NUMBER: _ClassVar[int]
    TO_VOTER_FIELD_NUMBER: _ClassVar[int]
    TO_REMOTE_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    RESPONSE_FIELD_NUMBER: _ClassVar[int]
    hello: _peers_pb2.Hello
    welcome: _peers_pb2.Welcome
    ping: _peers_pb2.Ping
    pong: _peers_pb2.Pong
    renew: _peers_pb2.Renew
    renew_ack: _peers_pb2.RenewAck
    to_voter: bytes
    to_remote: bytes
    view: ViewDelivery
    request: Numbered
    response: Numbered
    def __init__(self, hello: _Optional[_Union[_peers_pb2.Hello, _Mapping]] = ..., welcome: _Optional[_Union[_peers_pb2.Welcome, _Mapping]] = ..., ping: _Optional[_Union[_peers_pb2.Ping, _Mapping]] = ..., pong: _Optional[_Union[_peers_pb2.Pong, _Mapping]] = ..., renew: _Optional[_Union[_peers_pb2.Renew, _Mapping]] = ..., renew_ack: _Optional[_Union[_peers_pb2.RenewAck, _Mapping]] = ..., to_voter: _Optional[bytes] = ..., to_remote: _Optional[bytes] = ..., view: _Optional[_Union[ViewDelivery, _Mapping]] = ..., request: _Optional[_Union[Numbered, _Mapping]] = ..., response: _Optional[_Union[Numbered, _Mapping]] = ...) -> None: ...

class ViewDelivery(_message.Message):
    __slots__ = ("view", "values", "deleted")
    class ValuesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    VIEW_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    view: bytes
    values: _containers.ScalarMap[str, str]
    deleted: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, view: _Optional[bytes] = ..., values: _Optional[_Mapping[str, str]] = ..., deleted: _Optional[_Iterable[str]] = ...) -> None: ...

class Numbered(_message.Message):
    __slots__ = ("number", "body")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    number: int
    body: bytes
    def __init__(self, number: _Optional[int] = ..., body: _Optional[bytes] = ...) -> None: ...
