/* Prints all that differs between two ordinary runs, and then waits for a second in many ways. Or it spins. */
#include <cpuid.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#include <x86intrin.h>

static volatile long at, flag;
static char order[201];

static void *race(void *name)
{
	for (int i = 0; i < 50; i++) {
		usleep(1);
		order[at++] = (long)name;
	}
	flag = 1;
	return NULL;
}

static struct timespec in_a_second(int clock)
{
	struct timespec now;

	clock_gettime(clock, &now);
	now.tv_sec++;
	return now;
}

static void waited(const char *how)
{
	printf("waited %s %ld\n", how, time(NULL));
}

static void ignore(int number) {}

int main(int count, char **words)
{
	pthread_t threads[4];
	pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	pthread_cond_t never = PTHREAD_COND_INITIALIZER;
	unsigned a, b, c, d;
	struct timespec end;
	long number;

	setlinebuf(stdout);
	signal(SIGALRM, ignore);
	for (long i = 0; i < 4; i++)
		pthread_create(&threads[i], NULL, race, (void *)('a' + i));
	while (count > 1 && !flag)
		;
	for (int i = 0; i < 4; i++)
		pthread_join(threads[i], NULL);
	getrandom(&number, sizeof number, 0);
	__cpuid(1, a, b, c, d);
	printf("luck %s %lx %p %llu\nrdrand %d\n", order, number, (void *)&end, __rdtsc(), !!(c & bit_RDRND));
	for (int timer = timerfd_create(CLOCK_MONOTONIC, 0), epoll = epoll_create(1);;) {
		ualarm(100000, 0);
		for (end = (struct timespec){ 1, 0 }; nanosleep(&end, &end);) /* a signal interrupts it */
			;
		waited("sleep");
		poll(NULL, 0, 1000);
		waited("poll");
		epoll_wait(epoll, &(struct epoll_event){}, 1, 1000);
		waited("epoll");
		end = in_a_second(CLOCK_MONOTONIC);
		clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL);
		waited("deadline");
		end = in_a_second(CLOCK_REALTIME);
		pthread_cond_timedwait(&never, &mutex, &end);
		waited("condition");
		timerfd_settime(timer, 0, &(struct itimerspec){ .it_value = { 1, 0 } }, NULL);
		read(timer, &number, sizeof number);
		waited("timerfd");
	}
}
