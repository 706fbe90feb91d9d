"""A service whose recorded pid has become the ID of another program's thread."""

import threading

from clusterd.ocf.call import Call
from clusterd.ocf.process import Process, boot_id, recall, remember
from clusterd.ocf.service import Service


def test_stop_succeeds_and_drops_the_record(tmp_path):
    call = Call("stop", {"HA_RSCTMP": str(tmp_path), "OCF_RESOURCE_INSTANCE": "gone"})
    may_end = threading.Event()
    thread = threading.Thread(target=may_end.wait)
    thread.start()
    try:
        remember(call, Process(thread.native_id, 1, boot_id()))

        Service(call).stop(polite=(("TERM", 1.0),))

        assert recall(call) is None
    finally:
        may_end.set()
        thread.join()
