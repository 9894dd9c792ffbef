// qemu-img bench cannot write before it reads, and only the connection that has written last gets a lease. With this
// library in LD_PRELOAD, QEMU writes the first 4 KiB of a LUN right after its login, as any guest has written something.
#include <dlfcn.h>
#include <stdint.h>

typedef int connect_fn(void *iscsi, const char *portal, int lun);
typedef void *write_fn(void *iscsi, int lun, uint64_t lba, unsigned char *data, uint32_t length, int block,
	int protect, int dpo, int fua, int fua_nv, int group);

int iscsi_full_connect_sync(void *iscsi, const char *portal, int lun)
{
	static unsigned char data[4096] = {1};
	void *library = dlopen("libiscsi.so.7", RTLD_NOW);
	if (!library)
		return -1;
	connect_fn *login = (connect_fn *)dlsym(library, "iscsi_full_connect_sync");
	write_fn *write16 = (write_fn *)dlsym(library, "iscsi_write16_sync");
	if (login(iscsi, portal, lun) != 0)
		return -1;
	int *status = write16(iscsi, lun, 0, data, sizeof data, 512, 0, 0, 0, 0, 0); // a task begins with its status
	return status && *status == 0 ? 0 : -1;
}
