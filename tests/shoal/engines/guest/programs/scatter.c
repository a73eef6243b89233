/* Fills 400 MB in scattered order, and checks them in a child and in its parent. */
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PAGES = 100000 };

int main(void)
{
	long (*table)[512] = mmap(NULL, PAGES * 4096L, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	int status;

	for (long i = 0; i < PAGES; i++)
		table[i * 7919 % PAGES][0] = i;
	pid_t child = fork();

	if (child && (wait(&status) < 0 || status))
		return 1;
	for (long i = 0; i < PAGES; i++) {
		if (table[i * 7919 % PAGES][0] != i)
			return 1;
		if (!child && i % 100 == 0) /* the parent must not see this */
			table[i * 7919 % PAGES][0] = -1;
	}
	if (child)
		puts("whole");
}
